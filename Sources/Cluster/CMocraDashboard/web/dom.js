// Updates the page in place, so that focus and selection survive a refresh. Values are always set as text.

import { formatNumber } from './format.js';

/**
 * A styled cell is a button if it has `onClick`, and a link within the page if it has `fragment`.
 * @typedef {{text: string, style?: string, onClick?: () => void, fragment?: string}} StyledCell
 * @typedef {string | number | StyledCell} Cell
 * @typedef {[key: string, cells: Cell[]]} Row
 */

/** @type {(id: string) => HTMLElement} */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`the page has no element #${id}`);
  return element;
}

/** @type {(element: Element, text: string) => void} */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Shows an error in a banner, or hides the banner if there is none.
 * @param {string} id
 * @param {unknown} [error]
 * @param {string} [prefix]
 */
export function setBanner(id, error, prefix = '') {
  byId(id).hidden = !error;
  setText(byId(id), error instanceof Error ? prefix + error.message : '');
}

/** @type {(text: string) => StyledCell} */
export const numeric = text => ({ text, style: 'number' });

/** @type {(text: string) => StyledCell} */
export const wide = text => ({ text, style: 'wide' });

/** @type {(element: HTMLTableCellElement, cell: Cell) => void} */
function renderCell(element, cell) {
  if (typeof cell === 'number') cell = numeric(formatNumber(cell));
  if (typeof cell === 'string') cell = { text: cell };
  element.className = cell.style || '';
  if (cell.onClick) {
    const button = element.querySelector('button') || element.appendChild(document.createElement('button'));
    button.onclick = cell.onClick;
    setText(button, cell.text);
  } else if (cell.fragment) {
    const link = element.querySelector('a') || element.appendChild(document.createElement('a'));
    link.href = `#${cell.fragment}`;
    setText(link, cell.text);
  } else {
    setText(element, cell.text);
  }
}

/**
 * Fills a description list.
 * @type {(id: string, entries: [term: string, value: string][]) => void}
 */
export function renderList(id, entries) {
  const list = byId(id);
  entries.forEach(([term, value], index) => {
    const entry = list.children[index] || list.appendChild(document.createElement('div'));
    if (!entry.children.length) entry.append(document.createElement('dt'), document.createElement('dd'));
    setText(entry.children[0], term);
    setText(entry.children[1], value);
  });
  while (list.children.length > entries.length) list.children[entries.length].remove();
}

/**
 * Replaces a table's headings. If they have changed, it also removes the rows.
 * @type {(id: string, names: string[]) => void}
 */
export function setColumns(id, names) {
  const table = /** @type {HTMLTableElement} */ (byId(id));
  if (table.dataset.columns === JSON.stringify(names)) return;
  table.dataset.columns = JSON.stringify(names);
  table.rows[0].replaceChildren(
    ...names.map(name => Object.assign(document.createElement('th'), { textContent: name })));
  table.tBodies[0].replaceChildren();
}

/**
 * Fills a table, reusing each row whose key is unchanged.
 * @type {(id: string, rows: Row[]) => void}
 */
export function renderTable(id, rows) {
  const table = /** @type {HTMLTableElement} */ (byId(id));
  const headings = table.rows[0].cells;
  const body = table.tBodies[0];
  const existing = new Map([...body.rows].map(row => [row.dataset.key, row]));
  const isEmpty = !rows.length;
  if (isEmpty) rows = [['', [{ text: 'None', style: 'muted' }]]];
  rows.forEach(([key, cells], index) => {
    const row = existing.get(key) || document.createElement('tr');
    row.dataset.key = key;
    cells.forEach((cell, column) => {
      const element = row.cells[column] || row.insertCell();
      if (isEmpty) element.colSpan = headings.length;
      else element.dataset.label = headings[column].textContent || '';
      renderCell(element, cell);
    });
    if (body.rows[index] !== row) body.insertBefore(row, body.rows[index] || null);
  });
  while (body.rows.length > rows.length) body.deleteRow(-1);
}
