// JSON as text with positions. It is never turned into objects, which would round numbers beyond 2^53, reorder
// numeric names and drop repeated ones.

/** Deeper JSON is indented no further, or its size would grow with the square of its depth. */
const MAX_INDENT = 20;
/** A tree opens by itself until it has about so many lines, or levels. */
const [OPEN_LINES, OPEN_LEVELS] = [60, 6];
/** How many members of an object or an array a tree draws at a time. */
const MEMBERS_AT_ONCE = 200;
/** How many characters of a long text are drawn at first, and with each press of its button. */
const [FIRST_CHARACTERS, MORE_CHARACTERS] = [4000, 100000];

/** A string, which may be cut off. */
const STRING = /"[^"\\]*(?:\\.[^"\\]*)*(?:"|\\?$)/.source;
const TOKENS = new RegExp(`(${STRING})(\\s*:)?|-?\\d[\\d.eE+-]*|true|false|null`, 'g');

/** Whether the text is JSON, or looks like the beginning of an object or an array if it `isCut`. */
function isJson(text, isCut) {
  if (isCut) return /^\s*[[{]/.test(text) && /^[\s[\]{},:]*[a-z-]{0,4}$/.test(text.replace(TOKENS, ''));
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const newLine = depth => `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`;

/** Indents JSON, or gives null if the text is none. Only blanks change. */
function indented(text) {
  if (!isJson(text)) return null;
  let depth = 0;
  return text.replace(new RegExp(`${STRING}|[[{]\\s*[\\]}]|[[\\]{},:]|\\s+`, 'g'), token => {
    if (token === '{' || token === '[') return token + newLine(++depth);
    if (token === '}' || token === ']') return newLine(--depth) + token;
    return token === ',' ? token + newLine(depth) : token === ':' ? ': ' : token[0] === '"' ? token : token.replace(/\s/g, '');
  });
}

const hasMembers = (text, start) => text[start] === '{' || text[start] === '[';

/**
 * The members of the object or array that begins at `start`, as {name, start, end}. A name has its quotes, and an item
 * has none. A member within which the text is cut off has no end.
 */
function membersOf(text, start) {
  const tokens = new RegExp(`${STRING}|[[\\]{},:]|[^\\s"[\\]{},:]+`, 'g');
  const members = [];
  let depth = 0, member = null, end;
  tokens.lastIndex = start + 1;
  for (let match; (match = tokens.exec(text)); end = tokens.lastIndex) {
    const [token] = match;
    if (depth === 0 && (token === ',' || token === '}' || token === ']')) {
      if (member) member.end = end;
      member = null;
      if (token !== ',') break;
    } else if (!member && text[start] === '{') {
      member = {name: token};
    } else if (token !== ':') {
      member ??= {};
      if (member.start === undefined) members.push(Object.assign(member, {start: match.index}));
      depth += token === '{' || token === '[' ? 1 : token === '}' || token === ']' ? -1 : 0;
    }
  }
  return members;
}

/** The class of a value that begins with this character. */
const jsonClass = first => first === '"' ? 'json-string' : /[\d-]/.test(first) ? 'json-number' : 'json-word';

/** JSON, or its beginning, as coloured pieces. */
function coloured(text) {
  const pieces = [];
  let at = 0;
  for (const {0: token, 1: string, 2: colon, index} of text.matchAll(TOKENS)) {
    pieces.push(text.slice(at, index), h('span', {class: colon ? 'json-name' : jsonClass(token[0])}, string ?? token));
    at = index + (string ?? token).length;
  }
  return [...pieces, text.slice(at)];
}

/**
 * A button within a text. `drawMore` draws the next piece before it and says what is left, if anything. The last press
 * hands the focus to the text.
 */
function moreButton(drawMore) {
  const control = button(null, null, () => {
    const place = control.closest('pre');
    if (draw()) return;
    place.tabIndex = -1;
    place.focus({preventScroll: true});
  }, 'more');
  const draw = () => {
    const rest = drawMore(control);
    if (rest) control.dataset.text = control.ariaLabel = rest;
    else control.remove();
    return rest;
  };
  return Object.assign(control, {draw});
}

/** Laying out a megabyte of text would block the page, so a long text is drawn piece by piece. */
function longText(text, className) {
  if (text.length <= FIRST_CHARACTERS) return h('span', {class: className}, text);
  let at = 0;
  const more = moreButton(control => {
    let end = at + (at ? MORE_CHARACTERS : FIRST_CHARACTERS);
    if (text.codePointAt(end - 1) > 0xffff) end++;
    control.before(text.slice(at, at = end));
    return at < text.length && plural(text.length - at, 'more character');
  });
  const element = h('span', {class: className}, more);
  more.draw();
  return element;
}

/** Valid JSON, indented and coloured, with a button to fold each object and array. What is folded is not drawn. */
function jsonTree(text) {
  /** `room` says how many more `lines` may open by themselves, and down to which `depth`. */
  const line = ({name, start, end}, depth, room) => {
    const label = name === undefined ? [] : [longText(name, 'json-name'), ': '];
    if (!hasMembers(text, start)) return [...label, longText(text.slice(start, end), jsonClass(text[start]))];
    const members = membersOf(text, start);
    const [open, close, word] = text[start] === '{' ? ['{', '}', 'field'] : ['[', ']', 'item'];
    if (!members.length) return [...label, open + close];
    const count = plural(members.length, word);
    const body = h('span');
    const summary = h('span', {class: 'folded', 'data-text': count, onclick: () => fold.click()});
    const fold = h('button', {type: 'button', class: 'fold', 'aria-label': `${name?.slice(0, 100) ?? open + close}, ${count}`, onclick: () => show(body.hidden, roomAt(depth))});
    const show = (isOpen, room) => {
      if (isOpen && !body.firstChild) drawMembers(body, members, depth, room);
      [body.hidden, summary.hidden, fold.ariaExpanded] = [!isOpen, isOpen, isOpen];
    };
    show(depth === 0 || (members.length <= room.lines && depth < room.depth), room);
    return [fold, ...label, open, body, summary, close];
  };
  const drawMembers = (body, members, depth, room) => {
    let at = 0;
    const more = moreButton(control => {
      const next = members.slice(at, at + MEMBERS_AT_ONCE);
      if (at) room = roomAt(depth);
      else room.lines -= next.length;
      for (const member of next) control.before(newLine(depth + 1), ...line(member, depth + 1, room), ++at < members.length ? ',' : '');
      return at < members.length && `${numberText(members.length - at)} more`;
    });
    body.append(more, newLine(depth));
    more.draw();
  };
  const roomAt = depth => ({lines: OPEN_LINES, depth: depth + OPEN_LEVELS});
  return line({start: text.search(/\S/), end: text.trimEnd().length}, 0, roomAt(0));
}
