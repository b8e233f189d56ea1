// The console: which page an address stands for. Every address is a query, so that any name fits into it.

const views = [
  ['Overview', {}, homePage],
  ['Topics', {view: 'topics'}, topicsPage, 'topic', topicPage],
  ['Groups', {view: 'groups'}, groupsPage, 'group', groupPage],
  ['Clients', {view: 'clients'}, clientsPage],
  ['Transactions', {view: 'transactions'}, transactionsPage, 'transaction', transactionPage],
  ['Security', {view: 'security'}, securityPage],
  ['Cluster', {view: 'cluster'}, clusterPage, 'broker', brokerPage],
];

function route(query) {
  const ofOne = views.find(view => view[3] && query.has(view[3]));
  if (ofOne) return [ofOne, ofOne[4]];
  // Links to the page of the cluster may have only its parameters, and a node that is no broker has little else to show.
  const isCluster = !about.is_broker || ['filter', 'skip', 'internal'].some(name => query.has(name));
  const view = views.find(view => view[1].view === query.get('view')) || views.at(isCluster ? -1 : 0);
  return [view, view[2]];
}

function render(takesFocus) {
  visit.abort();
  visit = new AbortController();
  for (const dialog of document.querySelectorAll('dialog')) dialog.remove();
  const query = new URLSearchParams(location.search);
  const [view, page] = route(query);
  byId('views').replaceChildren(...views.map(each => link(each[1], each[0], each === view)));
  byId('main').replaceChildren(...page(query).flat().filter(Boolean));
  const heading = document.querySelector('main h2');
  document.title = `${heading.textContent} · Highwater`;
  if (takesFocus) {
    heading.focus();
    scrollTo(0, 0);
  }
}

function go(query) {
  history.pushState(null, '', addressOf(query));
  render(true);
}

document.addEventListener('click', event => {
  const target = event.target.closest('a[href^="?"], a.skip');
  if (!target || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  if (target.matches('.skip')) byId('main').focus();
  else go(Object.fromEntries(new URL(target.href).searchParams));
});
addEventListener('popstate', () => render(true));

(async () => {
  for (;;) {
    try {
      Object.assign(about, await call('about', {}));
      about.clock_lead_ms = about.now_ms - Date.now();
      say(byId('node'), `node ${about.node_id}${about.principal ? ` as ${about.principal}` : ''}`);
      say(byId('about'), `Cluster ${about.cluster_id} · Highwater ${about.version} (${about.commit})`);
      if (about.has_schemas) views.splice(2, 0, ['Schemas', {view: 'schemas'}, subjectsPage, 'subject', subjectPage]);
      watchHealth();
      watchClients();
      break;
    } catch (error) {
      say(byId('about'), error.message);
      // A program that embeds the broker may serve the overview alone. 503 comes from a node that is starting.
      if (error.status && error.status !== 503) break;
      await pause(2000);
    }
  }
  render(false);
})();
