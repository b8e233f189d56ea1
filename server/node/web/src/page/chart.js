// Small charts of the last minutes. The samples are kept here, in the browser, also from one page to the next.

const CHART_MS = 5 * 60 * 1000;
const MAX_SERIES = 50;
const series = new Map();

/** The samples of the chart `key`, as [time, value]. */
function samplesOf(key) {
  const samples = series.get(key) || [];
  series.delete(key);
  series.set(key, samples);
  if (series.size > MAX_SERIES) series.delete(series.keys().next().value);
  return samples;
}

function svg(tag, props, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(props)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

/** A chart; `add` takes its next sample. */
function chart(id, key, label) {
  const [width, height] = [300, 60];
  const samples = samplesOf(key);
  const [current, highest] = [h('strong', null, '–'), h('span')];
  const [fill, line] = [svg('polygon', {class: 'fill'}), svg('polyline', {class: 'line'})];
  const picture = svg('svg', {viewBox: `0 -2 ${width} ${height + 4}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': label}, fill, line);
  const element = h('figure', {class: 'tile chart', id},
    h('figcaption', null, h('span', {class: 'small quiet'}, label), current), picture,
    h('div', {class: 'axis small quiet'}, h('span', null, '5 min ago'), highest, h('span', null, 'now')));
  const text = value => numberText(value < 10 ? value.toFixed(1) : Math.round(value));
  element.add = (time, value) => {
    if (samples.length && samples.at(-1)[0] >= time) return;
    samples.push([time, value]);
    while (samples[0][0] < time - CHART_MS) samples.shift();
    const top = Math.max(...samples.map(([, each]) => each));
    const x = at => (width * (1 - (time - at) / CHART_MS)).toFixed(1);
    const points = samples.map(([at, each]) => `${x(at)},${(height * (1 - each / (top || 1))).toFixed(1)}`).join(' ');
    line.setAttribute('points', points);
    fill.setAttribute('points', `${x(samples[0][0])},${height} ${points} ${width},${height}`);
    say(current, text(value));
    say(highest, `at most ${text(top)}`);
    picture.setAttribute('aria-label', `${label}: ${text(value)} now, with a peak of ${text(top)} in the last 5 minutes`);
  };
  return element;
}

/** The records a second of a topic, of what a broker leads, or of the cluster. */
function trafficChart(of) {
  const element = chart('traffic', JSON.stringify(of), 'Records per second');
  const problem = h('p', {class: 'small quiet'});
  let last = null;
  poll('traffic', () => ({...of, past: last === null}), answer => {
    for (const [time, total] of answer?.totals || []) {
      if (last?.basis === answer.basis && time > last.time) element.add(time, Math.max(0, total - last.total) * 1000 / (time - last.time));
      last = {basis: answer.basis, time, total};
    }
  }, problem);
  element.append(problem);
  return element;
}
