// What the dashboard does: public numbers from /metrics, all else live from /events once there is a key,
// which is kept in memory only.

extension DashboardPage {
    static let script = #"""
        'use strict';
        const $ = id => document.getElementById(id);
        const number = new Intl.NumberFormat('en');
        let key = '', history = [], before = null, reader = null, paused = [], lastLine = 0, visit = 0;
        let happened = [];

        const when = time => time.slice(0, 19).replace('T', ' ') + ' UTC';
        const ms = value => value == null ? '–'
          : value < 1000 ? Math.round(value) + ' ms' : (value / 1000).toFixed(1) + ' s';

        // Only what is another text now is written: a reader's place, focus and clicks stay as they are.
        function write(place, text) { if (place.textContent !== text) place.textContent = text; }

        // Each row is a name and its cells. Cells are texts, never markup: what a site calls itself must not
        // run here. A cell with an action is a button.
        function rows(table, list) {
          const body = $(table).tBodies[0];
          const known = new Map([...body.rows].map(row => [row.dataset.name, row]));
          if (!list.length) list = [['', [{ text: 'None', kind: 'soft' }]]];
          list.forEach(([name, cells], index) => {
            const row = known.get(name) || document.createElement('tr');
            known.delete(name);
            row.dataset.name = name;
            cells.forEach((cell, column) => {
              const place = row.cells[column] || row.insertCell();
              place.colSpan = cells.length === 1 ? 9 : 1;
              place.dataset.label = name && $(table).tHead.rows[0].cells[column].textContent.trim();
              const value = cell?.text ?? cell;
              place.className = cell?.kind || (typeof cell === 'number' ? 'number' : '');
              let words = place;
              if (cell?.action) {
                words = place.firstElementChild || place.appendChild(document.createElement('button'));
                words.onclick = () => act(cell.action);
              }
              write(words, typeof value === 'number' ? number.format(value) : value ?? '');
            });
            if (body.rows[index] !== row) body.insertBefore(row, body.rows[index] || null);
          });
          for (const row of known.values()) row.remove();
        }

        function say(text) { $('message').hidden = !text; $('message').textContent = text || ''; }

        async function ask(path, method = 'GET', body) {
          const headers = key ? { authorization: 'Bearer ' + key } : {};
          if (body) headers['content-type'] = 'application/json';
          const answer = await fetch(path, { method, headers, body: body && JSON.stringify(body) });
          const value = await answer.json();
          if (!answer.ok) {
            if (answer.status === 401) lock();
            throw new Error(value.error.message + (value.error.hint ? ': ' + value.error.hint : ''));
          }
          return value;
        }

        // The key is none, or none any more.
        function lock() {
          key = ''; reader?.abort();
          $('inside').hidden = true; $('access').hidden = false;
        }

        async function act(action) {
          try { await action(); say(); await letters(); } catch (error) { say(error.message); }
        }

        // Public: the text that Prometheus reads.
        function metrics(text) {
          const all = [];
          for (const line of text.split('\n')) {
            const parts = /^([a-z_]+)(?:\{(.*)\})? (\S+)$/.exec(line);
            if (!parts) continue;
            const labels = Object.fromEntries(
              [...(parts[2] || '').matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(found => found.slice(1)));
            all.push({ name: parts[1], labels, value: Number(parts[3]) });
          }
          return all;
        }

        function sum(all, name, labels = {}) {
          return all.filter(sample => sample.name === name
            && Object.entries(labels).every(([label, value]) => sample.labels[label] === value))
            .reduce((total, sample) => total + sample.value, 0);
        }

        function quantile(buckets, share) {
          const total = buckets.length ? buckets[buckets.length - 1].value : 0;
          const found = buckets.find(bucket => bucket.value >= total * share);
          if (!total || !found) return '–';
          // Beyond the last bound nobody knows more.
          return found.labels.le === '+Inf' ? '> ' + ms(Number(buckets.at(-2).labels.le) * 1000)
            : ms(Number(found.labels.le) * 1000);
        }

        async function look() {
          try {
            const health = await (await fetch('/health')).json();
            const ready = await (await fetch('/ready')).json();
            write($('state'), ready.status.replace('_', ' '));
            $('state').className = health.status === 'down' ? 'bad'
              : ready.status === 'ready' && health.status === 'up' ? 'good' : 'warn';
            write($('version'), 'version ' + health.version);
            const answer = await fetch('/metrics');
            // No numbers are not noughts: the last ones stay.
            write($('stale'), answer.ok ? '' : 'No new figures: ' + (await answer.json()).error.message);
            if (!answer.ok) return;
            const all = metrics(await answer.text());
            // Every sink gets every item.
            const items = Math.max(0, ...all.filter(sample => sample.name === 'mocra_items_total')
              .map(sample => sum(all, sample.name, { sink: sample.labels.sink })));
            const pages = sum(all, 'mocra_fetch_requests_total'), now = performance.now();
            if (before) {
              // After a restart it counts from nothing.
              history.push(Math.max(0, pages - before.pages) * 1000 / (now - before.now));
              history = history.slice(-60);
            }
            before = { pages, now };
            const figures = {
              'Pages': pages, 'Pages a second': Math.round((history.at(-1) || 0) * 10) / 10,
              'Queued URLs': sum(all, 'mocra_queue_depth', { queue: 'frontier' }),
              'Under way': sum(all, 'mocra_frontier_urls', { state: 'active' }),
              'Items': items, 'Runs': sum(all, 'mocra_runs', { state: 'running' }),
              'Dead letters': sum(all, 'mocra_dlq_messages'),
            };
            $('figures').replaceChildren(...Object.entries(figures).map(([name, value]) => {
              const group = document.createElement('div');
              const [term, figure] = [document.createElement('dt'), document.createElement('dd')];
              term.textContent = name; figure.textContent = number.format(value);
              group.append(term, figure);
              return group;
            }));
            const most = Math.max(...history, 1);
            write($('scale'), '0 to ' + number.format(Math.ceil(most)) + ', two minutes');
            $('chart').firstElementChild.setAttribute('points', history.map((value, index) =>
              (120 - (history.length - 1 - index) * 2) + ',' + (97 - value / most * 94)).join(' '));
            rows('phases', ['dns', 'connect', 'tls', 'first_byte', 'total'].map(phase => {
              const buckets = all.filter(sample => sample.name === 'mocra_fetch_duration_seconds_bucket'
                && sample.labels.phase === phase);
              const parts = [.5, .95, .99]
                .map(share => ({ text: quantile(buckets, share), kind: 'number' }));
              return [phase, [phase.replace('_', ' '), ...parts, buckets.length ? buckets.at(-1).value : 0]];
            }));
          } catch (error) {
            write($('state'), 'no answer'); $('state').className = 'bad';
          }
        }

        // With a key: live.
        function engine(view) {
          $('name').textContent = view.name;
          paused = view.paused;
          write($('pause'), paused.includes('node') ? 'Resume' : 'Pause');
          rows('runs', view.runs.map(run => [run.id, [
            run.modules, run.pages, Math.round(run.pages_per_second * 10) / 10, run.items, run.queued,
            { text: run.waits_for || run.trouble || run.forecast || '' },
            { text: 'Cancel', action: () => confirm('Give this run up for good?')
              && ask('/runs/' + run.id + '/cancel', 'POST') },
          ]]));
          rows('ledger', view.runs.map(({ id, modules, ledger }) => {
            const parts = [ledger.done, ledger.queued, ledger.leased, ledger.filtered, ledger.dead];
            const rest = parts.reduce((left, part) => left - part, ledger.discovered);
            const balance = { text: rest ? 'off by ' + rest : 'balanced', kind: rest ? 'bad' : 'good' };
            return [id, [modules, ledger.discovered, ...parts, balance]];
          }));
          rows('queues', view.queues.map(({ name, unit, depth, watermark }) => [name, [
            name, { text: number.format(depth) + ' ' + unit, kind: 'number' },
            watermark ?? { text: 'the disk', kind: 'number' },
            { text: watermark ? Math.round(depth * 100 / watermark) + ' %' : '–',
              kind: depth >= watermark ? 'number bad' : 'number' },
          ]]));
          rows('hosts', view.slowest_hosts.map(host => [host.host, [
            { text: host.host, kind: 'wide' }, host.fetches, { text: ms(host.mean_ms), kind: 'number' },
            { text: ms(host.max_ms), kind: 'number' },
          ]]));
          const kinds = [view.errors, view.skipped].flatMap((counts, isSkip) =>
            Object.entries(counts).map(kind => [isSkip + kind[0], kind]));
          rows('kinds', kinds.filter(row => row[1][1]).sort((left, right) => right[1][1] - left[1][1]));
        }

        function line(entry) {
          // The last ones are asked for while new ones arrive.
          if (entry.number <= lastLine) return;
          lastLine = entry.number;
          if (entry.module || ['warning', 'error'].includes(entry.level)) {
            happened = [entry, ...happened].slice(0, 10);
          }
          rows('events', happened.map(({ number, time, module, message, level }) => [String(number), [
            when(time), module || 'node',
            { text: message, kind: 'wide ' + ({ warning: 'warn', error: 'bad' }[level] || '') },
          ]]));
          const log = $('log'), isAtEnd = log.scrollTop + log.clientHeight > log.scrollHeight - 20;
          log.textContent = (log.textContent + entry.time + ' ' + entry.level + ' ' + entry.message + '\n')
            .slice(-100000);
          if (isAtEnd) log.scrollTop = log.scrollHeight;
        }

        async function letters() {
          const page = await ask('/dlq/messages?limit=50');
          rows('letters', page.messages.map(letter => {
            const open = async () => {
              const whole = await ask('/dlq/messages/' + letter.id);
              $('letter').hidden = false; $('letter').textContent = JSON.stringify(whole, null, 2);
            };
            return [letter.id, [
              { text: letter.url || 'input of ' + letter.node, action: open },
              { text: letter.kind + ': ' + letter.text, kind: 'wide' },
              when(letter.last_failed),
              { text: 'Requeue', action: () => ask('/dlq/messages/' + letter.id + '/requeue', 'POST') },
            ]];
          }));
        }

        // What a run came to, and which hosts have the most to do.
        async function overview() {
          const runs = (await ask('/runs?limit=20')).runs.filter(run => run.state !== 'running').slice(0, 10);
          rows('ended', runs.map(run => [run.id, [
            run.modules.join('+'), run.paused ? 'paused' : run.state, run.figures.pages, run.figures.items,
            run.dead_letters, { text: run.reason || run.figures.notices[0] || '' },
          ]]));
          const isHeld = host => host.blocked_ms || host.order?.blocked_until;
          const held = (await ask('/frontier?limit=10&sort=blocked')).hosts.filter(isHeld);
          const hosts = held.concat((await ask('/frontier?limit=10')).hosts
            .filter(host => !held.some(other => other.host === host.host)));
          rows('waiting', hosts.map(host => [host.host, [
            { text: host.host, kind: 'wide' },
            { text: (host.has_more ? 'over ' : '') + number.format(host.queued), kind: 'number' },
            { text: ms(host.delay_ms), kind: 'number' },
            { text: host.next_ms ? ms(host.next_ms) : 'now', kind: 'number' },
            { text: host.order?.dropped_for ? 'dropped: ' + host.order.dropped_for
              : host.order?.blocked_until ? 'blocked until ' + host.order.blocked_until
              : host.resting ? 'does not answer' : host.blocked_ms ? 'told to wait' : '' },
          ]]));
        }

        async function live() {
          reader?.abort();
          const mine = reader = new AbortController();
          const answer = await fetch('/events', {
            headers: { authorization: 'Bearer ' + key }, signal: mine.signal,
          });
          if (!answer.ok) {
            if (answer.status === 401) lock();
            throw new Error((await answer.json()).error.message);
          }
          // Another process counts its lines from 1.
          lastLine = 0; happened = []; $('log').textContent = '';
          $('inside').hidden = false; $('access').hidden = true; say();
          for (const entry of (await ask('/observability/logs?limit=200')).lines) line(entry);
          letters().catch(error => say(error.message));
          overview().catch(error => say(error.message));
          const stream = answer.body.pipeThrough(new TextDecoderStream()).getReader();
          let rest = '';
          for (let piece; !(piece = await stream.read()).done;) {
            const events = (rest + piece.value).split('\n\n');
            rest = events.pop();
            for (const event of events) {
              const name = /^event: (.*)$/m.exec(event)[1], data = JSON.parse(/^data: (.*)$/m.exec(event)[1]);
              if (name === 'engine') engine(data); else line(data);
            }
          }
          throw new Error('the node has ended the connection');
        }

        $('access').onsubmit = async event => {
          event.preventDefault();
          key = $('key').value; $('key').value = '';
          // A key that is given later ends this.
          const mine = ++visit;
          for (let isFirst = true; key && mine === visit; isFirst = false) {
            try { await live(); } catch (error) {
              say(error.message);
              if (isFirst && $('inside').hidden) return;
            }
            await new Promise(done => setTimeout(done, 2000));
          }
        };
        $('pause').onclick = () => act(() =>
          ask('/control/' + (paused.includes('node') ? 'resume' : 'pause'), 'POST', { scope: 'node' }));
        $('requeue').onclick = () => act(() => ask('/dlq/requeue', 'POST', {}));
        setInterval(() => {
          if ($('inside').hidden) return;
          letters().catch(() => {}); overview().catch(() => {});
        }, 5000);
        look(); setInterval(look, 2000);
        """#
}
