// The playground as a learner uses it, who reads first and presses other buttons: `node learner.js SCENARIO URL CONSOLE_URL`.
'use strict';
const {setTimeout: pause} = require('node:timers/promises');
const {LAPTOP, check, checkContrast, checkWholeWords, click, close, open, run, screenshot, shows, until} = require('./browser');
const {beginScript, closeAfterRefusals, control, count, doSteps, isrIs, leaderIs, press, startAgain, textOf, untilLeft} = require('./playground');

const [scenario, url, consoleUrl] = process.argv.slice(2);

/** Covers two of the cycles in which a broker that is cut off closes its clients' connections. */
const TWO_CYCLES = 13_000;

async function openPlayground(browser) {
  const page = await open(browser, url, LAPTOP);
  await until(page, 'broker 1 leads', leaderIs, 1);
  return page;
}

/** Records each text that the element has from now on. Gives a function that returns them. */
async function watch(page, selector) {
  const texts = await page.evaluateHandle(selector => {
    const element = document.querySelector(selector), texts = new Set([element.textContent]);
    new MutationObserver(() => texts.add(element.textContent)).observe(element, {subtree: true, childList: true, characterData: true});
    return texts;
  }, selector);
  return () => texts.evaluate(texts => [...texts]);
}

/** Produces one record by its button, and waits until its row has all of `parts`. */
async function produce(page, value, ...parts) {
  await click(page, '#produce-1');
  await shows(page, '#produced li:first-child', value, ...parts);
}

/** Closes the dialog that the next action opens, and gives its question. */
const answerDialog = (page, how) => new Promise(resolve => page.once('dialog', dialog => resolve(dialog[how]().then(() => dialog.message()))));

const scenarios = {
  async electionBeforeItsStep(browser) {
    const page = await openPlayground(browser);
    await beginScript(page, 'network-partition');
    await doSteps(page, 2);
    await shows(page, '#summary', 'leader epoch 1');
    await doSteps(page, 1);
    await shows(page, '#produced .lost', 'dirty0');
    await shows(page, '#steps .done', 'The controller hears no heartbeat', 'leads in leader epoch 1');
    await screenshot(page, 'playground-explanation');
    await doSteps(page);
    await shows(page, '#lesson-detail', '✓ Done');
    await close(page);
  },

  async heldFollowers(browser) {
    const page = await openPlayground(browser);
    await beginScript(page, 'high-watermark');
    for (let step = 1; step <= 2; step++) {
      await doSteps(page, 1);
      await pause(95_000);
    }
    await until(page, 'all still in sync', isrIs, '1, 2, 3');
    await doSteps(page);
    await shows(page, '#lesson-detail', '✓ Done');
    await close(page);
  },

  async stepsDoneByHand(browser) {
    const page = await openPlayground(browser);
    await beginScript(page, 'leader-crash');
    await doSteps(page, 1);
    await press(page, 'Kill broker 1');
    await until(page, 'another leader', leaderIs, 2);
    await doSteps(page, 2);
    await press(page, 'Start broker 1');
    await until(page, 'broker 1 back', isrIs, '1, 2, 3');
    await doSteps(page, 1);
    await click(page, '#elect');
    await until(page, 'the preferred leader', leaderIs, 1);
    await doSteps(page);
    await shows(page, '#lesson-detail', '✓ Done');
    await close(page);
  },

  async impossibleStep(browser) {
    const page = await openPlayground(browser);
    await beginScript(page, 'min-isr');
    await press(page, 'Kill broker 2');
    await until(page, 'two in sync', isrIs, '1, 3');
    await click(page, '#next');
    await shows(page, '#lesson-detail', 'by hand', 'impossible', 'an acknowledgement with 3 in sync');
    await checkContrast(page, 'a stuck step');
    await screenshot(page, 'playground-stuck');
    check(await startAgain(page), 'the page does not offer to start again');
    await doSteps(page, 1);
    await close(page);
  },

  async lostWithAcksOne(browser) {
    const page = await openPlayground(browser);
    await produce(page, 'm0', 'acknowledged at offset 0');
    await page.select('#acks', '1');
    // The followers are held first, so that the write need not race the end of the leader's session.
    for (const to of [2, 3]) await control(page, {do: 'cut', from: 1, to, cut: true});
    await produce(page, 'm1', 'acks=1', 'acknowledged at offset 1');
    await press(page, 'Cut off broker 1');
    await shows(page, '#events', 'leads in leader epoch 1');
    await shows(page, '#produced .lost', 'm1');
    await produce(page, 'm2', 'acknowledged at offset 1');
    await press(page, 'Reconnect broker 1');
    await until(page, 'all in sync again', isrIs, '1, 2, 3');
    await shows(page, '#produced .lost', 'm1', 'lost; was acknowledged at offset 1');
    await shows(page, '#events', 'm1 is lost. Broker 1 had written it at offset 1', 'acks=1 promises only');
    check(await count(page, '#produced .ok') === 2, 'm0 and m2 are not shown as acknowledged');
    await checkWholeWords(page, 'a lost record');
    await screenshot(page, 'playground-lost');
    await close(page);
  },

  async lostInUncleanElection(browser) {
    const page = await openPlayground(browser);
    await press(page, 'Kill broker 3');
    await until(page, 'two in sync', isrIs, '1, 2');
    await produce(page, 'm0', 'acks=all', 'acknowledged at offset 0');
    await press(page, 'Kill broker 2');
    await until(page, 'one in sync', isrIs, '1');
    await press(page, 'Kill broker 1');
    await press(page, 'Start broker 3');
    await shows(page, '#summary', 'no leader');
    check(await count(page, '#produced .lost') === 0, 'a record is lost before the election');
    await click(page, '#unclean');
    await shows(page, '#produced .lost', 'm0');
    await shows(page, '#events', 'm0 is lost', 'An unclean election takes a leader from outside');
    await close(page);
  },

  async waitingWrite(browser) {
    const page = await openPlayground(browser);
    await beginScript(page, 'after-append');
    const [produced, summary, leader] = [await watch(page, '#produced'), await watch(page, '#summary'), await watch(page, '#lane-1')];
    await doSteps(page, 1);
    await shows(page, '#produced li', 'REQUEST_TIMED_OUT', 'written at offset 0');
    check((await produced()).some(text => text.includes('waiting for the answer')), 'the write was not shown as waiting');
    check((await summary()).every(text => text.endsWith('HW 0')), `the high watermark: ${await summary()}`);
    check(!(await leader()).some(text => text.includes('last known')), 'the healthy leader was "last known"');
    await close(page);
  },

  async cutOffFollower(browser) {
    // The console of a broker fetches from it too, and is no consumer either.
    const ownConsole = await open(await browser.createBrowserContext(), `${consoleUrl}?view=cluster`);
    const page = await openPlayground(browser);
    await press(page, 'Cut off broker 3');
    await until(page, 'two in sync', isrIs, '1, 2');
    await pause(TWO_CYCLES);
    check(!(await textOf(page, '#events')).includes('refuses a consumer'), await textOf(page, '#events'));
    await ownConsole.close();
    await close(page);
  },

  async isolatedLeader(browser) {
    const page = await openPlayground(browser);
    await press(page, 'Cut off broker 1');
    await shows(page, '#lane-1', 'out of sync', 'Believes that it leads in leader epoch 0');
    const lane = await watch(page, '#lane-1');
    await pause(TWO_CYCLES);
    check((await lane()).length === 1, `the lane has changed: ${(await lane()).join('\n')}`);
    await close(page);
  },

  /** `highwater configs` has set min.insync.replicas to 4, which the page does not offer. */
  async foreignSetting(browser) {
    const page = await openPlayground(browser);
    await until(page, 'the setting', () => document.getElementById('min-isr').value === '4');
    await press(page, 'Kill broker 3');
    await until(page, 'two in sync', isrIs, '1, 2');
    await produce(page, 'm0', 'NOT_ENOUGH_REPLICAS');
    await shows(page, '#events', 'min.insync.replicas is 4.', 'ISR {1, 2}, min.insync.replicas 4.');
    await close(page);
  },

  async leaving(browser) {
    const page = await openPlayground(browser);
    await beginScript(page, 'high-watermark');
    await click(page, '#leave');
    await until(page, 'the effect of Leave', () => document.getElementById('leave').hidden);
    await click(page, '#produce-1');
    await until(page, 'a refusal or an answer', () => document.querySelector('#notice:not(:empty), #produced .ok'));
    const notice = await textOf(page, '#notice');
    await untilLeft(page);
    check((await textOf(page, '#events')).includes('All brokers are up'), 'the scripts are back before the cluster is');
    check(notice.includes('being prepared') || await count(page, '#produced .ok') === 1, 'the record is discarded without a word');
    await closeAfterRefusals(page);
  },

  async recordsBeforeScript(browser) {
    const page = await openPlayground(browser);
    await produce(page, 'm0', 'acknowledged');
    await shows(page, '#summary', 'HW 1');
    const [question] = await Promise.all([answerDialog(page, 'dismiss'), click(page, '[data-lesson="min-isr"]')]);
    check(question.includes('its records'), question);
    await produce(page, 'm1', 'acknowledged at offset 1');
    await Promise.all([answerDialog(page, 'accept'), beginScript(page, 'min-isr')]);
    await close(page);
  },

  async sixTabs(browser) {
    const tabs = [];
    while (tabs.length < 5) tabs.push(await openPlayground(browser));
    const sixth = await open(browser, url, LAPTOP, 'light', 'lost');
    await shows(sixth, '#notice', 'close another playground tab');
    await tabs[0].bringToFront();
    await produce(tabs[0], 'm0', 'acknowledged');
    await close(tabs[0]);
    await sixth.bringToFront();
    await produce(sixth, 'm1', 'acknowledged');
    await closeAfterRefusals(sixth);
  },
};

run(scenarios[scenario]);
