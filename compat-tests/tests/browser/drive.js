// The playground and its consoles: `node drive.js SCENARIO URL CONSOLE_URL`.
'use strict';
const {DESKTOP, LAPTOP, PHONE, check, checkAccess, checkContrast, checkWholeWords, click, close, open, run, screenshot, seen, shows, until} = require('./browser');
const {control, isrIs, leaderIs} = require('./playground');

const [scenario, url, consoleUrl] = process.argv.slice(2);

/** The first element of each selector is wholly visible without scrolling: it is in the window, and nothing clips or covers it. */
async function checkAboveTheFold(page, ...selectors) {
  const missing = await page.evaluate(selectors => selectors.filter(selector => {
    const element = document.querySelector(selector);
    if (!element || scrollY !== 0) return true;
    const {left, width, top, bottom} = element.getBoundingClientRect();
    return ![top + 2, bottom - 2].every(y => element.contains(document.elementFromPoint(left + width / 2, y)));
  }), selectors);
  check(missing.length === 0, `not visible without scrolling: ${missing.join(', ')}`);
  seen(`${selectors.join(', ')} above the fold`);
}

/** The Produce button, and the latest event of the narration with its rule. */
const PRODUCE_AND_NARRATION = ['#produce-1', '#events li'];

/** The page shows the eligible set, and the election is told as what it was. */
async function eligibleReplicas(page, step) {
  if (step === 2) await shows(page, '#summary', 'ISR {1}', 'eligible {2}');
  if (step === 3) await shows(page, '#summary', 'no leader', 'eligible {1, 2}');
  if (step === 3) await shows(page, '[data-broker="2"] .who', 'eligible');
  if (step === 4) await shows(page, '#events', 'elects an eligible leader replica', 'ISR: {} → {2}.The election makes the winner the whole ISR');
  if (step >= 3) await screenshot(page, `playground-eligible-${step}`);
}

const scenarios = {
  /** The console shows three brokers and a topic, live, and by default no record. */
  async console(browser) {
    const playground = await open(browser, url);
    await control(playground, {do: 'produce', count: 5});
    const page = await open(browser, `${consoleUrl}?view=cluster`);
    await until(page, 'three brokers', () => document.querySelectorAll('#brokers tr').length === 3
      && document.getElementById('brokers').textContent.split('✓').length === 4);
    await until(page, 'a controller', () => document.getElementById('controllers').textContent.includes('active'));
    await until(page, 'the topic with its replicas and offsets', () => {
      const row = document.querySelector('#partitions tr');
      return row && row.textContent.startsWith('topic-') && row.querySelectorAll('.replica').length === 3
        && row.querySelectorAll('.offsets b').length === 6 && row.textContent.split('LEO 5').length === 4;
    });
    await control(playground, {do: 'produce', count: 2});
    await until(page, 'a change without a reload', () =>
      document.querySelector('#partitions tr').textContent.split('LEO 7').length === 4);
    await until(page, 'the open transaction alone, with its id as text', () => {
      const rows = document.querySelectorAll('#transactions tr');
      return rows.length === 1 && /^<b>orders<\/b>Ongoing\d+, epoch 0\d+ s of 900__consumer_offsets-\d+$/.test(rows[0].textContent);
    });
    await page.type('#topic', 'no-such-topic');
    await until(page, 'no topic of another name', () => !document.getElementById('no-partitions').hidden);
    await page.$eval('#topic', element => { element.value = ''; element.dispatchEvent(new Event('input')); });
    await until(page, 'all topics again', () => document.querySelectorAll('#partitions tr').length === 1);
    check(await page.$('#create') === null, 'a change is offered by default');
    await click(page, '#topics a');
    await until(page, 'the partitions of the topic', () => document.querySelectorAll('.replica').length === 3);
    await click(page, 'a[href*="tab=records"]');
    await until(page, 'why there are no records', () => document.querySelector('.closed')?.textContent.includes('http.console.access=read'));
    await close(page);
    await close(playground);
  },

  /** By hand: kill the leader, see the new one; lower the ISR, see the refusal. */
  async playground(browser) {
    const page = await open(browser, url, LAPTOP);
    await until(page, 'broker 1 leads', leaderIs, 1);
    await page.focus('#produce-5');
    await page.keyboard.press('Enter');
    await until(page, 'five records in three logs, committed', () =>
      document.querySelectorAll('.record.in').length === 15 && document.querySelectorAll('.record.open').length === 0);
    await shows(page, '#events', 'High watermark');
    await checkAboveTheFold(page, ...PRODUCE_AND_NARRATION);
    await checkAccess(page, 'the playground');
    await checkContrast(page, 'the playground');
    await screenshot(page, 'playground-light');
    await click(page, '[aria-label="Kill broker 1"]');
    await until(page, 'the leader down', () => document.querySelector('[data-broker="1"]').textContent.includes('down'));
    await until(page, 'another leader', () => {
      const leader = document.querySelector('.lane.leader');
      return leader && leader.dataset.broker !== '1';
    });
    await until(page, 'both epochs in the events', () => document.getElementById('events').textContent.includes('Leader epoch: 0 → 1.'));
    await until(page, 'two in sync', isrIs, '2, 3');
    await shows(page, '#events li', 'followerBroker 3 follows broker 2');
    await click(page, '[aria-label="Kill broker 3"]');
    await until(page, 'one in sync', isrIs, '2');
    await click(page, '#produce-1');
    await until(page, 'the refusal', () => document.querySelector('#produced .refused')?.textContent.includes('NOT_ENOUGH_REPLICAS'));
    await checkAboveTheFold(page, ...PRODUCE_AND_NARRATION, '#produced li');
    await checkWholeWords(page, 'the refusal');
    await page.select('#min-isr', '1');
    await until(page, 'min.insync.replicas set', () => document.getElementById('events').textContent.includes('min.insync.replicas is 1.'));
    await click(page, '#produce-1');
    await until(page, 'an acknowledgement by one', () => document.querySelector('#produced li.ok') !== null
      && document.querySelector('#produced li').textContent.includes('acknowledged'));
    await checkContrast(page, 'the playground in trouble');
    await screenshot(page, 'playground-refusal');
    await page.focus('[aria-label="Start broker 1"]');
    await page.keyboard.press('Enter');
    await until(page, 'the focus where the button was', () => document.activeElement.ariaLabel === 'Kill broker 1');
    await click(page, '[aria-label="Start broker 3"]');
    await until(page, 'all in sync again', isrIs, '1, 2, 3');
    const button = await page.$('[aria-label="Freeze broker 3"]');
    await control(page, {do: 'rate', per_second: 20});
    await until(page, 'a record behind the dozen', () => Number(document.querySelector('.leo').textContent) > 14);
    check(await button.evaluate(element => element.isConnected), 'a button is another one after each record');
    await control(page, {do: 'rate', per_second: 0});
    await click(page, '[aria-label="Freeze broker 3"]');
    await until(page, 'broker 3 frozen', () => document.querySelector('[data-broker="3"]').textContent.includes('frozen'));
    await click(page, '[aria-label="Thaw broker 3"]');
    await until(page, 'broker 3 going on', isrIs, '1, 2, 3');
    await click(page, '#elect');
    await until(page, 'the preferred leader', leaderIs, 1);
    // Broker 3 lacks the last record when the others are gone.
    await click(page, '[aria-label="Kill broker 3"]');
    await until(page, 'two in sync once more', isrIs, '1, 2');
    await click(page, '#produce-1');
    await until(page, 'an acknowledgement by two', () => document.querySelector('#produced li').matches('.ok'));
    await click(page, '[aria-label="Kill broker 2"]');
    await until(page, 'one in sync once more', isrIs, '1');
    await click(page, '[aria-label="Kill broker 1"]');
    await click(page, '[aria-label="Start broker 3"]');
    await until(page, 'nobody who leads', () => document.getElementById('summary').textContent.includes('no leader'));
    await click(page, '#unclean');
    await until(page, 'an unclean election', leaderIs, 3);
    check(await page.$eval('#events', log => log.textContent.includes('An unclean election')), 'the rule is not told');
    await close(page);
    const dark = await open(browser, url, DESKTOP, 'dark');
    await until(dark, 'records in the dark', () => document.querySelectorAll('.record.in').length > 0);
    await checkContrast(dark, 'the dark playground');
    await screenshot(dark, 'playground-dark');
    await close(dark);
    const phone = await open(browser, url, PHONE);
    await until(phone, 'records on a phone', () => document.querySelectorAll('.record.in').length > 0);
    await checkAccess(phone, 'the playground on a phone');
    await checkAboveTheFold(phone, '.lane .who', '.lane .log');
    await screenshot(phone, 'playground-phone');
    await close(phone);
  },

  /** Every guided script, by its buttons, to its end. */
  async lessons(browser) {
    const page = await open(browser, url, LAPTOP);
    const lessons = await page.$$eval('[data-lesson]', buttons => buttons.map(button => button.dataset.lesson));
    check(lessons.length === 11, `eleven scripts, not ${lessons.length}`);
    for (const lesson of lessons) {
      await click(page, `#lessons [data-lesson="${lesson}"]`);
      await until(page, `${lesson} begins`, () => !document.getElementById('lesson').hidden);
      const steps = await page.$$eval('#steps li', items => items.length);
      for (let step = 1; step <= steps; step++) {
        await until(page, `${lesson}: step ${step} can be done`, () => document.getElementById('next').getAttribute('aria-disabled') === 'false');
        const label = await page.$eval('#next', button => button.textContent);
        check(label.startsWith('Next: '), `${lesson}: ${label}`);
        if (lesson === 'high-watermark' && step === 1) {
          // The follower's fetch expires just before the records arrive, so the answer that is held is empty.
          await control(page, {do: 'cut', from: 1, to: 3, cut: true});
          await new Promise(resolve => setTimeout(resolve, 3000));
        }
        await checkAboveTheFold(page, '#produce-1', '#steps .current b', '#next');
        await click(page, '#next');
        await until(page, `${lesson}: ${label}`, done => document.querySelectorAll('#steps .done').length === done
          || document.querySelector('#steps .stuck'), step);
        const failed = await page.evaluate(() => document.querySelector('#steps .stuck') && document.getElementById('lesson').innerText);
        check(!failed, `${lesson} failed:\n${failed}`);
        if (lesson === 'network-partition' && step === 4) {
          await shows(page, '#lane-3', 'HW 5');
          await screenshot(page, 'playground-lesson');
        }
        if (lesson === 'epoch-fencing' && step === steps) {
          await until(page, 'both answers in the narration', () => ['epoch 0 ends at offset 3', 'answers FENCED_LEADER_EPOCH']
            .every(answer => document.getElementById('events').textContent.includes(answer)));
          await screenshot(page, 'playground-fenced');
        }
        if (lesson === 'eligible-replicas') await eligibleReplicas(page, step);
      }
      await until(page, `${lesson} is done`, () => document.getElementById('lesson-detail').textContent.startsWith('✓ Done'));
      await checkAccess(page, lesson);
      await click(page, '#next');
      await until(page, 'the scripts again', () => !document.getElementById('lessons').hidden);
    }
    await close(page);
  },
};

run(scenarios[scenario]);
