// An SVG time-series chart with axes, and a legend that shows the latest values or those under the pointer.

import { byId } from './dom.js';
import { formatClock, formatCompact, formatNumber } from './format.js';

/**
 * @typedef {Record<string, number>} Sample A sample of GET /metrics/history.
 * @typedef {{field: string, label: string, color: string}} Series
 * @typedef {(value: number) => number} Scale Maps a value to pixels.
 */

const MARGIN = { top: 30, right: 8, bottom: 22, left: 44 };
const TIME_STEPS_S = [5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600];
const TIME_STEP_MAX_S = 43200;
const TIME_LABEL_PX = 64;
const SPAN_MIN_MS = 30000;

/**
 * Round values from zero to at least `peak`, in steps of 1, 2 or 5 times a power of ten.
 * @type {(peak: number, stepMin: number) => number[]}
 */
function valueTicks(peak, stepMin) {
  if (peak <= 0) return [0, 1];
  const rough = Math.max(peak / 4, stepMin);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find(factor => factor * power >= rough) || 10);
  return Array.from({ length: Math.ceil(peak / step) + 1 }, (_, index) => index * step);
}

/**
 * Round local times between two instants, spaced so that their labels fit.
 * @type {(startMs: number, endMs: number, widthPx: number) => {timeMs: number, label: string}[]}
 */
function timeTicks(startMs, endMs, widthPx) {
  const roughS = (endMs - startMs) / 1000 * TIME_LABEL_PX / widthPx;
  const stepMs = 1000 * (TIME_STEPS_S.find(step => step >= roughS) || TIME_STEP_MAX_S);
  const zoneMs = new Date(endMs).getTimezoneOffset() * 60000;
  const firstMs = Math.ceil((startMs - zoneMs) / stepMs) * stepMs + zoneMs;
  const ticks = [];
  for (let timeMs = firstMs; timeMs <= endMs; timeMs += stepMs) {
    ticks.push({ timeMs, label: formatClock(timeMs, stepMs < 60000) });
  }
  return ticks;
}

/**
 * Path data for one field. Missing values leave a gap, and an isolated value is a dot.
 * @type {(samples: Sample[], field: string, x: Scale, y: Scale) => string}
 */
function linePath(samples, field, x, y) {
  return samples.map((sample, index) => {
    if (!(field in sample)) return '';
    const point = `${x(sample.time_ms).toFixed(1)},${y(sample[field]).toFixed(1)}`;
    return index > 0 && field in samples[index - 1] ? `L${point}` : `M${point}h0`;
  }).join('');
}

export class Chart {
  /**
   * @param {string} id The section that holds the chart's SVG element and legend.
   * @param {{unit: string, series: Series[], format?: (value: number) => string, stepMin?: number}} options
   */
  constructor(id, { unit, series, format = formatNumber, stepMin = 0 }) {
    this.unit = unit;
    this.series = series;
    this.format = format;
    this.stepMin = stepMin;
    this.svg = byId(id).getElementsByTagName('svg')[0];
    this.legend = byId(id).getElementsByTagName('ul')[0];
    /** @type {Sample[]} */
    this.samples = [];
    /** @type {number | null} */
    this.pointerX = null;
    this.svg.onpointermove = this.svg.onpointerdown = this.svg.onpointerleave = event => {
      const { left } = this.svg.getBoundingClientRect();
      this.pointerX = event.type === 'pointerleave' ? null : event.clientX - left;
      this.draw();
    };
    new ResizeObserver(() => this.draw()).observe(this.svg);
  }

  /** @param {Sample[]} samples Oldest first. */
  update(samples) {
    this.samples = samples;
    this.draw();
  }

  /** Redraws at the current size. The time axis spans the samples, so a new node fills it too. */
  draw() {
    const { samples, pointerX } = this;
    const { width, height } = this.svg.getBoundingClientRect();
    const { top, left } = MARGIN;
    const [right, bottom] = [width - MARGIN.right, height - MARGIN.bottom];
    const values = this.series.flatMap(({ field }) => samples.map(sample => sample[field]))
      .filter(Number.isFinite);
    const ticks = valueTicks(Math.max(0, ...values), this.stepMin);
    let selected = samples[samples.length - 1] || { time_ms: Date.now() };
    const endMs = selected.time_ms;
    const startMs = Math.min((samples[0] || selected).time_ms, endMs - SPAN_MIN_MS);
    /** @type {Scale} */
    const x = timeMs => left + (right - left) * (timeMs - startMs) / (endMs - startMs);
    /** @type {Scale} */
    const y = value => bottom - (bottom - top) * value / ticks[ticks.length - 1];

    this.svg.replaceChildren();
    this.add('text', 'unit', { x: 0, y: 14 }, this.unit);
    for (const tick of ticks) {
      this.add('path', tick ? 'grid' : 'axis', { d: `M${left},${y(tick)}H${right}` });
      this.add('text', 'y-tick', { x: left - 6, y: y(tick) }, formatCompact(tick));
    }
    for (const { timeMs, label } of timeTicks(startMs, endMs, right - left)) {
      this.add('path', 'axis', { d: `M${x(timeMs)},${bottom}v4` });
      const fits = x(timeMs) + TIME_LABEL_PX / 2 <= width;
      if (fits) this.add('text', 'x-tick', { x: x(timeMs), y: height - 4 }, label);
    }
    for (const { field, color } of this.series) {
      this.add('path', `series ${color}`, { d: linePath(samples, field, x, y) });
    }
    if (!values.length) {
      this.add('text', 'empty', { x: (left + right) / 2, y: (top + bottom) / 2 }, 'No data');
    } else if (pointerX !== null) {
      /** @type {(sample: Sample) => number} */
      const distance = sample => Math.abs(x(sample.time_ms) - pointerX);
      selected = samples.reduce((best, sample) => distance(sample) < distance(best) ? sample : best);
      this.add('path', 'axis', { d: `M${x(selected.time_ms)},${top}V${bottom}` });
      this.add('text', 'cursor-time', { x: right, y: 14 }, formatClock(selected.time_ms, true));
    }
    this.drawLegend(selected);
  }

  /** @param {Sample} sample */
  drawLegend(sample) {
    const items = this.series.map(({ field, label, color }) => {
      const item = document.createElement('li');
      item.className = color;
      item.textContent = `${label}: ${field in sample ? this.format(sample[field]) : '–'}`;
      return item;
    });
    this.legend.replaceChildren(...items);
    this.svg.setAttribute('aria-label', `Line chart. ${items.map(item => item.textContent).join(', ')}`);
  }

  /**
   * @param {'path' | 'text'} tag
   * @param {string} className
   * @param {Record<string, string | number>} attributes
   * @param {string} [text]
   */
  add(tag, className, attributes, text = '') {
    const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
    element.setAttribute('class', className);
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
    element.textContent = text;
    this.svg.append(element);
  }
}
