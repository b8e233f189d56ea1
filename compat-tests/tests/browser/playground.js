// What the tests of the playground's page do and look for.
'use strict';
const {check, click, close, until} = require('./browser');

/** Has an action done without a button, and waits for its end. */
async function control(page, action) {
  const answer = await page.evaluate(async body => {
    const answer = await fetch('/control', {method: 'POST', body, headers: {'X-Playground-Token': token}});
    return `${answer.status} ${await answer.text()}`;
  }, JSON.stringify(action));
  check(answer.startsWith('200 '), `${JSON.stringify(action)}: ${answer}`);
}

const isrIs = isr => [...document.querySelectorAll('#summary .badge')].some(badge => badge.textContent === `ISR {${isr}}`);
const leaderIs = broker => document.querySelector(`.lane.leader[data-broker="${broker}"]`) !== null;

const textOf = (page, selector) => page.$eval(selector, element => element.textContent);
const count = (page, selector) => page.$$eval(selector, elements => elements.length);

/** Presses a button in a broker's lane, such as "Kill broker 1", once it is there. */
async function press(page, label) {
  await page.waitForSelector(`[aria-label="${label}"]`);
  await click(page, `[aria-label="${label}"]`);
}

/** Waits until a script has its new topic in place of `oldTopic`, and offers its first step. */
const untilPrepared = (page, oldTopic) => until(page, 'the first step', oldTopic =>
  document.getElementById('topic').textContent !== oldTopic && !document.querySelector('#steps .done')
  && document.querySelector('#lesson:not([hidden]) #next[aria-disabled="false"]')?.textContent.startsWith('Next: '), oldTopic);

async function beginScript(page, name) {
  await until(page, 'the topic', () => document.getElementById('topic').textContent !== '');
  const topic = await textOf(page, '#topic');
  await click(page, `#lessons [data-lesson="${name}"]`);
  await untilPrepared(page, topic);
}

/** Runs the next steps of the script, by default all. */
async function doSteps(page, steps = Infinity) {
  const done = await count(page, '#steps .done');
  const last = Math.min(done + steps, await count(page, '#steps li'));
  for (let step = done + 1; step <= last; step++) {
    await click(page, '#next');
    await until(page, `step ${step} done`, step => document.querySelectorAll('#steps .done').length === step, step);
  }
}

/** Presses "Start again" if the page offers it, and says whether it did. */
async function startAgain(page) {
  const topic = await textOf(page, '#topic');
  const isOffered = await page.$eval('#next', button => button.textContent === 'Start again' && (button.click(), true));
  if (isOffered) await untilPrepared(page, topic);
  return isOffered;
}

const untilLeft = page => until(page, 'the scripts again', () => !document.getElementById('lessons').hidden);

/** Closes a page whose requests may have been refused, which the browser logs as errors. */
function closeAfterRefusals(page) {
  page.problems = page.problems.filter(problem => !/status of (409|503)/.test(problem));
  return close(page);
}

module.exports = {beginScript, closeAfterRefusals, control, count, doSteps, isrIs, leaderIs, press, startAgain, textOf, untilLeft};
