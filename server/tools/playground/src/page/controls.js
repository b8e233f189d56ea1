// The playground's controls. Each sends an action to the playground, which performs it on the real brokers.

let noticeTimer = 0;

function notice(text) {
  say(byId('notice'), text);
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => say(byId('notice'), ''), 8000);
}

async function act(action) {
  try {
    const answer = await fetch('/control', {
      method: 'POST', body: JSON.stringify(action), headers: {'X-Playground-Token': token},
    });
    if (answer.ok) return;
    notice((await answer.text()).trim());
  } catch {
    notice('The playground does not answer.');
  }
  // A setting that was refused goes back to its value.
  draw(shownRows);
}

const nodes = [[1, 'broker 1'], [2, 'broker 2'], [3, 'broker 3'], [3001, 'controller']];

function linkRow({from, name, cuts}) {
  return h('tr', null, h('th', {scope: 'row'}, name), nodes.map(([to, toName]) => h('td', null, from === to ? '' :
    h('button', {type: 'button', 'aria-pressed': String(cuts.includes(to)), 'aria-label': `Hold what ${name} sends to ${toName}`,
      onclick: () => act({do: 'cut', from, to, cut: !cuts.includes(to)})}, cuts.includes(to) ? '✂ held' : 'open'))));
}

/** Updates a setting's control, unless the user is changing it. */
function show(id, value) {
  const control = byId(id);
  if (document.activeElement === control && control.matches(':active')) return;
  if (control.type === 'checkbox') {
    control.checked = value;
    return;
  }
  // Another tool may have set a value that the page does not offer.
  if (![...control.options].some(option => option.value === String(value))) control.append(h('option', {disabled: true}, String(value)));
  control.value = String(value);
}

function drawControls(settings, links) {
  show('acks', settings.acks === 'all' ? -1 : settings.acks);
  show('rate', settings.rate);
  show('min-isr', settings.min_isr);
  show('unclean', settings.unclean);
  keyed(byId('links'), nodes.map(([from, name]) => [from, {from, name, cuts: links.filter(l => l.cut && l.from === from).map(l => l.to)}]), linkRow);
  say(byId('hint'), `replica.lag.time.max.ms is ${numberText(settings.lag_ms)} here, broker.session.timeout.ms 3,000. `
    + `Other clients may join in: bootstrap.servers=${settings.bootstrap}`);
}

const produce = count => {
  const to = byId('to').value;
  return act({do: 'produce', count, to: to ? Number(to) : null});
};

function beginLesson(name) {
  const isEmpty = shownRows.size > 0 && logEnd(shownRows) === 0;
  if (isEmpty || confirm('A script begins with a new topic. Delete the current topic and its records?')) act({do: 'lesson', name});
}

const eventsUrl = `/events?token=${encodeURIComponent(token)}`;

/** Asks why the stream of events is refused, which an EventSource does not tell. */
async function explainRefusal() {
  try {
    const answer = await fetch(eventsUrl);
    if (answer.ok) await answer.body.cancel();
    else notice((await answer.text()).trim());
  } catch {
    notice('The playground does not answer.');
  }
}

byId('links-head').append(h('tr', null, h('th', {scope: 'col'}, 'From \\ to'), nodes.map(([, name]) => h('th', {scope: 'col'}, name))));
byId('produce-1').addEventListener('click', () => produce(1));
byId('produce-5').addEventListener('click', () => produce(5));
byId('acks').addEventListener('change', event => act({do: 'acks', acks: Number(event.target.value)}));
byId('rate').addEventListener('change', event => act({do: 'rate', per_second: Number(event.target.value)}));
byId('min-isr').addEventListener('change', event => act({do: 'min-isr', value: Number(event.target.value)}));
byId('unclean').addEventListener('change', event => act({do: 'unclean', on: event.target.checked}));
byId('elect').addEventListener('click', () => act({do: 'elect'}));
byId('heal').addEventListener('click', () => act({do: 'heal'}));
byId('leave').addEventListener('click', () => act({do: 'leave'}));
byId('next').addEventListener('click', () => {
  const {action} = stageOf(shownRows.get('lesson'));
  if (action) act(action);
});
for (const button of document.querySelectorAll('#lessons button')) {
  button.addEventListener('click', () => beginLesson(button.dataset.lesson));
}
follow(eventsUrl, draw, state => {
  showState(state);
  if (state === 'lost') explainRefusal();
});
