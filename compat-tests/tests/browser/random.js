// Presses random buttons between the steps of the playground's scripts: `node random.js URL SEED`.
// Each step has to complete, or the page has to offer a new start after which the script comes to its end.
'use strict';
const {LAPTOP, check, click, open, run, seen, shows, until} = require('./browser');
const {beginScript, closeAfterRefusals, count, doSteps, isrIs, startAgain, untilLeft} = require('./playground');

const [url, seed] = process.argv.slice(2);
const SCRIPTS = 6;
const MAX_PRESSES = 2;
/** One of these is drawn first, so that the many links do not crowd out the rest. */
const CONTROLS = ['.lane button', '.lane button', '.producer button', '.settings .bar button, #unclean', '#links button', 'select:not(#to) option'];

let state = Number(seed) >>> 0;

/** A number below `limit`, from the generator Mulberry32. */
function below(limit) {
  state = (state + 0x6d2b79f5) >>> 0;
  let bits = Math.imul(state ^ state >>> 15, state | 1);
  bits ^= bits + Math.imul(bits ^ bits >>> 7, bits | 61);
  return ((bits ^ bits >>> 14) >>> 0) % limit;
}

async function pressAny(page) {
  seen(await page.$$eval(CONTROLS[below(CONTROLS.length)], (controls, drawn) => {
    const control = controls[drawn % controls.length], select = control.closest('select');
    if (!select) {
      control.click();
      return `pressed ${control.ariaLabel || control.id}`;
    }
    select.value = control.value;
    select.dispatchEvent(new Event('change'));
    return `set ${select.id} to ${control.value}`;
  }, below(1000)));
}

/** Runs the script with presses before each step, until it has ended or was started again. */
async function disturb(page) {
  const steps = await count(page, '#steps li');
  for (let step = 1; step <= steps; step++) {
    for (let presses = below(MAX_PRESSES + 1); presses > 0; presses--) await pressAny(page);
    await click(page, '#next');
    await until(page, `step ${step} done or stuck`, step =>
      document.querySelectorAll('#steps .done').length === step || document.querySelector('#steps .stuck'), step);
    if (await startAgain(page)) return;
    check(await count(page, '#steps .done') === step, 'a stuck step does not offer to start again');
  }
}

run(async browser => {
  const page = await open(browser, url, LAPTOP);
  page.on('dialog', dialog => dialog.accept());
  const scripts = await page.$$eval('#lessons button', buttons => buttons.map(button => button.dataset.lesson));
  for (let round = 0; round < SCRIPTS; round++) {
    const [script] = scripts.splice(below(scripts.length), 1);
    seen(`the script ${script}`);
    await beginScript(page, script);
    await disturb(page);
    await doSteps(page);
    await shows(page, '#lesson-detail', '✓ Done');
    await click(page, '#next');
    await untilLeft(page);
    await until(page, 'all in sync', isrIs, '1, 2, 3');
    await click(page, '#produce-1');
    await shows(page, '#produced', 'acknowledged at offset 0');
  }
  await closeAfterRefusals(page);
});
