// Saving what a search matches as a file that `highwater produce --json` loads.

function saveFile(blob, name) {
  const href = URL.createObjectURL(blob);
  h('a', {href, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60 * 1000);
}

/** Makes calls until nothing is left, and tells `onProgress` the records so far and the offsets to go. */
async function exportRecords(wanted, signal, onProgress) {
  const [parts, counts] = [[], {}];
  let rest = null, topic_id, undecoded, left;
  do {
    const bytes = new Uint8Array(await (await send('export', {wanted: {...wanted, topic_id}, rest}, signal)).arrayBuffer());
    const end = bytes.lastIndexOf(0x0a) + 1;
    const summary = JSON.parse(new TextDecoder().decode(bytes.subarray(end)));
    // A browser can move a blob to disk.
    parts.push(new Blob([bytes.subarray(0, end)]));
    ({rest, topic_id} = summary);
    undecoded ||= summary.undecoded;
    for (const [name, count] of Object.entries(summary.counts)) counts[name] = (counts[name] ?? 0) + count;
    left = Object.values(rest).reduce((sum, range) => sum + range.end - range.start, 0);
    onProgress(counts.exported, left);
  } while (left);
  const file = new Blob(parts, {type: 'application/jsonl'});
  // A blob for which the browser had no room fails only when it is read.
  await file.slice(-1).arrayBuffer().catch(() => { throw new Error('The browser has no room for it. Use highwater consume --json.'); });
  return {file, undecoded, ...counts};
}

/** The button that exports the records that `wanted()` describes, unless that is null, and the line that says how that went. */
function exportControls(wanted) {
  const status = h('p', {id: 'exported', role: 'status', hidden: true});
  const tell = (text, className = 'small quiet') => say(Object.assign(status, {className, hidden: false}), text);
  let running = null;
  const start = async () => {
    const asked = wanted();
    if (!asked) return;
    const name = `${asked.topic}.jsonl`;
    running = withinVisit();
    say(control, 'Cancel the export');
    tell('Exporting…');
    try {
      const {file, exported, aborted, unstable, unfiltered, undecoded} = await exportRecords(asked, running.signal,
        (count, left) => tell(`Exporting: ${plural(count, 'record')}, ${plural(left, 'offset')} to go`));
      if (exported) saveFile(file, name);
      tell([
        exported ? `Exported ${plural(exported, 'record')} to ${name} (${sizeText(file.size)}).` : 'There are no records to export.',
        aborted && `Left out ${plural(aborted, 'aborted record')}.`,
        unstable && `Left out ${plural(unstable, 'transactional record')} that may not be committed yet.`,
        unfiltered && `The file includes ${plural(unfiltered, 'record')} too large for the filter.`,
        undecoded && `Some records were taken as bytes (${undecoded}).`,
      ].filter(Boolean).join(' '));
    } catch (error) {
      if (running.signal.aborted) tell('The export was cancelled, and no file was saved.');
      else tell(`The export failed, and no file was saved. ${error.message}`, 'problem');
    }
    running.abort();
    running = null;
    say(control, 'Export');
  };
  const control = button('export', 'Export', () => running ? running.abort() : start());
  return [control, status];
}
