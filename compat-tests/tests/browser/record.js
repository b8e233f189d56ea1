// Records the README's animation of a leader failover: `node record.js URL`, with the address of a new playground.
// To renew the picture:
//
//   HIGHWATER_SCREENSHOTS=docs/images cargo test -p compat-tests --test browser the_recording
//
// Each frame is a screenshot of the real page, taken when a step has had its effect. The pauses are for the viewer, and
// say nothing about how long a failover takes.
'use strict';
const fs = require('node:fs');
const path = require('node:path');
const sharp = require('sharp');
const {LAPTOP, check, close, open, run, seen, shows, until} = require('./browser');

const [url] = process.argv.slice(2);
const NAME = 'playground-failover.gif';
const MAX_BYTES = 600_000;
const MARGIN = 8;
/** How long a frame is shown, in milliseconds. */
const PAUSE = {click: 900, effect: 2000, read: 3500};

/** The part of the window with the brokers, the producer and the narration. */
const area = page => page.evaluate(margin => {
  const [first, last] = ['.stage', '.events'].map(card => document.querySelector(card).getBoundingClientRect());
  const [x, y] = [first.left - margin, first.top - margin].map(Math.round);
  return {x, y, width: Math.round(last.right + margin - x), height: innerHeight - margin - y};
}, MARGIN);

/** Waits until each of the brokers has exactly the records m0, m1 and so on, all of them committed. */
const committed = (page, brokers, count) => until(page, `${count} committed records on brokers ${brokers}`, (brokers, count) =>
  brokers.every(broker => {
    const values = [...document.querySelectorAll(`[data-broker="${broker}"] .record.in:not(.open) b`)];
    return values.length === count && values.every((value, offset) => value.textContent === `m${offset}`);
  }), brokers, count);

async function record(page) {
  const clip = await area(page);
  const frames = [];
  const frame = async delay => frames.push({delay, png: await page.screenshot({clip, captureBeyondViewport: false})});
  // A screenshot has no mouse pointer, so the focus ring shows which button is pressed.
  const press = async button => {
    await page.$eval(button, element => element.focus({focusVisible: true}));
    await frame(PAUSE.click);
    await page.keyboard.press('Enter');
    await page.evaluate(() => document.activeElement.blur());
  };

  await page.$eval('#produce-5', button => button.click());
  await committed(page, [1, 2, 3], 5);
  await shows(page, '#produced', 'acknowledged at offset 0');
  await frame(PAUSE.effect);

  await press('.leader [aria-label="Kill broker 1"]');
  await shows(page, '#summary', 'leader epoch 1', 'ISR {2, 3}');
  await shows(page, '#events', 'leads in leader epoch 1');
  await frame(PAUSE.read);

  await press('#produce-5');
  await committed(page, [2, 3], 10);
  await shows(page, '#produced', 'acknowledged at offset 5');
  await frame(PAUSE.effect);

  await press('[aria-label="Start broker 1"]');
  await shows(page, '#summary', 'ISR {1, 2, 3}');
  await committed(page, [1, 2, 3], 10);
  await frame(PAUSE.read);
  return frames;
}

run(async browser => {
  const page = await open(browser, url, LAPTOP);
  await shows(page, '#summary', 'leader broker 1', 'ISR {1, 2, 3}');
  const frames = await record(page);
  await close(page);

  const gif = await sharp(frames.map(frame => frame.png), {join: {animated: true}})
    .gif({delay: frames.map(frame => frame.delay), loop: 0, dither: 0}).toBuffer();
  check(gif.length < MAX_BYTES, `${NAME} has ${gif.length} bytes`);
  seen(`${NAME}, ${frames.length} frames, ${gif.length} bytes`);
  const folder = process.env.SCREENSHOTS;
  if (!folder) return;
  fs.mkdirSync(folder, {recursive: true});
  fs.writeFileSync(path.join(folder, NAME), gif);
});
