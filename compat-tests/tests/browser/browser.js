// Headless Chromium, and the checks that every page must pass. A line is printed for each thing that was seen.
'use strict';
const {execFileSync} = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const puppeteer = require('puppeteer-core');

const screenshots = process.env.SCREENSHOTS;
const PATIENCE = 60_000;
const MAX_SCREENSHOT_BYTES = 150_000;
const DESKTOP = {width: 1280, height: 940};
const LAPTOP = {width: 1366, height: 800};
const PHONE = {width: 360, height: 760, isMobile: true, hasTouch: true};

const seen = text => console.log(`seen: ${text}`);

function check(isSo, what) {
  if (!isSo) throw new Error(what);
}

/** A page that fails the test when it logs an error, throws one, or asks for something from elsewhere. */
async function open(browser, address, view = DESKTOP, scheme = 'light', state = 'live') {
  const page = await browser.newPage();
  page.problems = [];
  page.on('console', message => ['error', 'warn'].includes(message.type()) && page.problems.push(message.text()));
  page.on('pageerror', error => page.problems.push(String(error)));
  page.on('request', request => {
    const {protocol, host} = new URL(request.url());
    if (protocol !== 'data:' && host !== new URL(address).host) page.problems.push(`a request to ${request.url()}`);
  });
  page.setDefaultTimeout(PATIENCE);
  await page.emulateMediaFeatures([
    {name: 'prefers-color-scheme', value: scheme}, {name: 'prefers-reduced-motion', value: 'reduce'},
  ]);
  await page.setViewport(view);
  await page.goto(address, {waitUntil: 'domcontentloaded'});
  await page.waitForFunction(state => document.getElementById('state').textContent.includes(state), {}, state);
  return page;
}

async function close(page) {
  check(page.problems.length === 0, `the page has problems: ${page.problems.join('; ')}`);
  await page.close();
}

/** Waits for a condition in the page; the text says what did not come. */
async function until(page, what, condition, ...args) {
  try {
    await page.waitForFunction(condition, {polling: 100}, ...args);
  } catch (error) {
    const text = await page.evaluate(() => document.body.innerText);
    throw new Error(`${what} did not come: ${error.message}\n${text}`);
  }
  seen(what);
}

/** Waits until the text of what `selector` finds has all of `parts`. */
const shows = (page, selector, ...parts) => until(page, `${selector} with ${parts.join(', ')}`, (selector, parts) => {
  const text = [...document.querySelectorAll(selector)].map(element => element.textContent).join('\n');
  return parts.every(part => text.includes(part));
}, selector, parts);

const click = (page, selector) => page.$eval(selector, element => element.click());

/** Everything that can be used has a name, and the page fits its width. */
async function checkAccess(page, where) {
  const nameless = [];
  const walk = node => {
    const usable = ['button', 'link', 'textbox', 'searchbox', 'combobox', 'checkbox', 'columnheader', 'rowheader'];
    if (usable.includes(node.role) && !(node.name || '').trim()) nameless.push(node.role);
    for (const child of node.children || []) walk(child);
  };
  walk(await page.accessibility.snapshot({interestingOnly: false}));
  check(nameless.length === 0, `${where}: without a name: ${nameless.join(', ')}`);
  const facts = await page.evaluate(() => ({
    language: document.documentElement.lang,
    title: document.title,
    headings: document.querySelectorAll('h1').length,
    scroll: document.documentElement.scrollWidth,
    width: document.documentElement.clientWidth,
    live: document.querySelectorAll('[aria-live], [role=status], [role=log], [role=alert]').length,
    unscoped: document.querySelectorAll('th:not([scope])').length,
  }));
  check(facts.language === 'en' && facts.title && facts.headings === 1, `${where}: language, title or heading is missing`);
  check(facts.live > 0, `${where}: nothing is announced`);
  check(facts.unscoped === 0, `${where}: a table header without a scope`);
  check(facts.scroll <= facts.width, `${where}: ${facts.scroll} pixels wide in a window of ${facts.width}`);
  seen(`${where} can be used by name and fits`);
}

/** Text stands out from what is behind it as WCAG AA asks for. */
async function checkContrast(page, where) {
  const weak = await page.evaluate(() => {
    const parsed = new Map();
    const parse = colour => {
      if (parsed.has(colour)) return parsed.get(colour);
      const canvas = document.createElement('canvas').getContext('2d', {willReadFrequently: true});
      canvas.fillStyle = colour;
      canvas.fillRect(0, 0, 1, 1);
      const [r, g, b, a] = canvas.getImageData(0, 0, 1, 1).data;
      return parsed.set(colour, {rgb: [r, g, b], alpha: a / 255}).get(colour);
    };
    const light = rgb => rgb.map(v => v / 255).map(v => v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)
      .reduce((sum, v, at) => sum + v * [0.2126, 0.7152, 0.0722][at], 0);
    const behind = element => {
      for (let at = element; at; at = at.parentElement) {
        const colour = parse(getComputedStyle(at).backgroundColor);
        if (colour.alpha > 0.99) return colour.rgb;
      }
      return [255, 255, 255];
    };
    const found = new Set();
    for (const element of document.querySelectorAll('body *')) {
      const own = [...element.childNodes].some(node => node.nodeType === 3 && node.textContent.trim());
      if (!own || !element.checkVisibility() || element.closest(':disabled, .hidden, script, style')) continue;
      const [a, b] = [light(parse(getComputedStyle(element).color).rgb), light(behind(element))];
      const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
      if (contrast < 4.5) found.add(`${element.tagName} ${element.className} "${element.textContent.slice(0, 20)}" ${contrast.toFixed(1)}`);
    }
    return [...found];
  });
  check(weak.length === 0, `${where}: hard to read: ${weak.join('; ')}`);
  seen(`${where} can be read`);
}

/** No word of a name or an error code in a table or a badge is broken across lines. */
async function checkWholeWords(page, where) {
  const broken = await page.evaluate(() => {
    const [found, range, texts] = [[], new Range(), document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT)];
    for (let text; (text = texts.nextNode());) {
      if (!text.parentElement.closest('td, th, .badge') || text.parentElement.closest('pre, .long')) continue;
      for (const {0: word, index} of text.data.matchAll(/\w+(:[a-z]+)?/gi)) {
        range.setStart(text, index);
        range.setEnd(text, index + word.length);
        if (new Set([...range.getClientRects()].map(line => line.top)).size > 1) found.push(word);
      }
    }
    return found;
  });
  check(broken.length === 0, `${where}: broken across lines: ${broken.join(', ')}`);
}

async function screenshot(page, name) {
  if (!screenshots) return;
  fs.mkdirSync(screenshots, {recursive: true});
  const file = path.join(screenshots, `${name}.png`);
  await page.screenshot({path: file});
  // 256 colours are enough for these pages; only who makes screenshots needs this program.
  execFileSync('pngquant', ['--force', '--speed', '1', '--output', file, '256', file]);
  const {size} = fs.statSync(file);
  check(size < MAX_SCREENSHOT_BYTES, `${file} has ${size} bytes`);
  seen(`${name}.png, ${size} bytes`);
}

async function inBrowser(scenario) {
  const browser = await puppeteer.launch({
    executablePath: process.env.CHROMIUM || '/usr/bin/chromium',
    // As root, and in containers, Chromium has neither its sandbox nor much shared memory; it opens our pages only.
    args: ['--no-sandbox', '--disable-dev-shm-usage', '--disable-gpu', '--hide-scrollbars', '--disable-lcd-text'],
  });
  try {
    await scenario(browser);
  } finally {
    await browser.close();
  }
}

/** Runs a scenario, and ends the process with 1 and what is wrong when something is. */
const run = scenario => inBrowser(scenario).then(() => console.log('done'), error => {
  console.error(error.stack || String(error));
  process.exit(1);
});

module.exports = {DESKTOP, LAPTOP, PHONE, check, checkAccess, checkContrast, checkWholeWords, click, close, open, run, screenshot, seen, shows, until};
