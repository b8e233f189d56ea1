// Cluster problems with the cluster, above every page.

/** The node answers within its 3 s for pings, so after this it is the node itself that hangs. */
const HEALTH_TIMEOUT_MS = 6000;
const SIGNS = {bad: '✕', warn: '▲', info: '●'};

/** The brokers that the findings call unreachable, as {id, fenced}. */
let unreachableBrokers = [];

/** A count of no troubled partitions is unknown until each unreachable broker is fenced, and not green before it is back. */
function drawNoTrouble(element) {
  const isUnknown = element.dataset.noTrouble === 'in doubt' || unreachableBrokers.some(broker => !broker.fenced);
  element.replaceChildren(isUnknown ? badge('warn', '?', 'unknown') : unreachableBrokers.length ? badge('', '', 'none') : badge('good', '✓', 'none'));
  return element;
}

/** `findings` are [level, sentence]. With `doubt`, nothing on the page is green any more. */
function showHealth(findings, doubt) {
  document.body.classList.toggle('stale', Boolean(doubt));
  byId('state').className = `badge ${doubt ? 'bad' : 'good'}`;
  say(byId('state'), doubt ? `✕ ${doubt}` : '● live');
  const list = byId('health');
  list.replaceChildren(...findings.map(([level, text]) => h('li', {class: level}, h('span', {'aria-hidden': 'true'}, `${SIGNS[level]} `), text)));
}

async function watchHealth() {
  let answered = Date.now();
  for (;;) {
    try {
      const {doubt, findings, unreachable} = await call('health', {}, AbortSignal.timeout(HEALTH_TIMEOUT_MS));
      answered = Date.now();
      showHealth(findings, doubt);
      unreachableBrokers = unreachable;
      document.querySelectorAll('[data-no-trouble]').forEach(drawNoTrouble);
    } catch (error) {
      const cause = error.status ? `: ${error.message}` : '.';
      showHealth([['bad', `Node ${about.node_id}, which serves this page, does not answer${cause} What is shown is as of ${ageText(answered)} ago.`]], 'connection lost');
    }
    await pause(POLL_MS);
    await untilVisible();
  }
}
