// Using a page by keyboard alone.
'use strict';
const {check} = require('./browser');

const MAX_TABS = 400;

/** Presses Tab until the focus is on the element, which must have `text` if that is given. */
async function tabTo(page, selector, text) {
  await page.waitForSelector(selector, {visible: true});
  for (let presses = 0; presses < MAX_TABS; presses++) {
    const isThere = await page.evaluate((selector, text) =>
      document.activeElement.matches(selector) && (!text || document.activeElement.textContent === text), selector, text);
    if (isThere) return;
    await page.keyboard.press('Tab');
  }
  throw new Error(`the keyboard does not reach ${selector} ${text || ''}`);
}

async function press(page, selector, text, key = 'Enter') {
  await tabTo(page, selector, text);
  await page.keyboard.press(key);
}

async function fill(page, selector, text) {
  await tabTo(page, selector);
  await page.$eval(selector, element => element.select());
  await page.keyboard.press('Backspace');
  await page.keyboard.type(text);
}

async function choose(page, selector, value) {
  await tabTo(page, selector);
  const steps = await page.$eval(selector, (select, value) => [...select.options].findIndex(option => option.value === value) - select.selectedIndex, value);
  for (let step = 0; step < Math.abs(steps); step++) await page.keyboard.press(steps > 0 ? 'ArrowDown' : 'ArrowUp');
  check(await page.$eval(selector, select => select.value) === value, `${selector} has no ${value}`);
}

const submit = page => press(page, 'dialog:last-of-type button[type=submit]');

module.exports = {choose, fill, press, submit};
