/// The functions that mocra runs in a page. They run in an isolated world, where the page's scripts cannot
/// replace built-ins, and get all values as arguments.
enum PageScripts {
    /// Returns the milliseconds since the DOM changed, or 0 while it loads. Attributes do not count, because
    /// animations never stop changing them.
    static let idleTime: String = function(
        """
        const state = memory.idle ??= {seen: new WeakSet(), changedAt: 0};
        state.observer ??= new MutationObserver(() => { state.changedAt = performance.now(); });
        for (const root of roots()) {
          if (state.seen.has(root)) continue;
          state.seen.add(root);
          state.observer.observe(root, {subtree: true, childList: true, characterData: true});
          state.changedAt = performance.now();
        }
        return document.readyState === 'complete' ? Math.floor(performance.now() - state.changedAt) : 0;
        """)

    /// Runs in the page's own world before its scripts, and records when its short timers first fire.
    static func recordTimers(upToMs limit: Int) -> String {
        """
        {
          const due = new Map(), now = performance.now.bind(performance);
          const wrap = (name, note) => window[name] = new Proxy(window[name], {apply(original, self, args) {
            const id = Reflect.apply(original, self, args);
            note(id, args);
            return id;
          }});
          for (const name of ['setTimeout', 'setInterval']) wrap(name, (id, [, delay]) => {
            if (due.size >= 1000) due.delete(due.keys().next().value);
            if (delay > 0 && delay <= \(limit)) due.set(id, now() + Number(delay));
          });
          for (const name of ['clearTimeout', 'clearInterval']) wrap(name, (_, [id]) => due.delete(id));
          window[Symbol.for('mocra.timers')] = () => Math.ceil(Math.max(-1e9, ...due.values()) - now());
        }
        """
    }

    /// The milliseconds until the last recorded timer fires. Negative if it has.
    static let lastTimer: String = "window[Symbol.for('mocra.timers')]()"

    static let exists: String = function("return all(args.selector).length > 0 || null;")

    /// Returns where to click, true if the element is covered and was clicked by script, or null.
    static let clickPoint: String = function(
        """
        const element = usable(args.selector);
        if (!element) return null;
        element.scrollIntoView({block: 'center', inline: 'center', behavior: 'instant'});
        const box = element.getClientRects()[0];
        const point = {x: box.x + box.width / 2, y: box.y + box.height / 2};
        if (element.contains(element.getRootNode().elementFromPoint(point.x, point.y))) return point;
        element.dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true, composed: true}));
        return true;
        """)

    /// The origin is checked in the same call that types, so that no navigation can come between.
    static let fill: String = function(
        """
        if (args.origins && !args.origins.includes(location.origin)) {
          throw new Error(`a secret is not sent to ${location.origin}`);
        }
        const element = usable(args.selector);
        if (!element) return null;
        const fire = name => element.dispatchEvent(new Event(name, {bubbles: true, composed: true}));
        element.focus();
        if (element.localName === 'select') {
          const option = [...element.options].find(o => o.value === args.value || o.label === args.value);
          if (!option) return null;
          option.selected = true;
          fire('input');
        } else if (element.isContentEditable) {
          getSelection().selectAllChildren(element);
          document.execCommand('insertText', false, args.value);
        } else if (element.matches('input:not([type=checkbox], [type=radio], [type=file]), textarea')) {
          element.select();
          if (element.matches(':focus')) document.execCommand('insertText', false, args.value);
          if (element.value !== args.value && element.selectionStart === null) {
            element.value = args.value;
            fire('input');
          }
        } else {
          throw new Error('the element takes no text: use click');
        }
        fire('change');
        return true;
        """)

    /// Returns the URL and the HTML. Shadow roots replace their hosts' children, and content its slots.
    static let snapshot: String = function(
        """
        let top = document.documentElement;
        if (!top) return {url: location.href, html: '', isBlank: true};
        if (roots().length > 1) {
          const inert = document.implementation.createHTMLDocument('');
          const work = [[top, top = inert.importNode(top)]];
          while (work.length) {
            const [source, copy] = work.pop();
            const children = [...(source.shadowRoot ?? source).childNodes].flatMap(child =>
              child instanceof HTMLSlotElement ? child.assignedNodes({flatten: true}) : [child]);
            for (const child of children) {
              const isTemplate = child instanceof HTMLTemplateElement;
              const next = copy.appendChild(inert.importNode(child, isTemplate));
              if (child instanceof Element && !isTemplate) work.push([child, next]);
            }
          }
        }
        top.querySelectorAll('noscript, meta[http-equiv=content-type i]').forEach(node => node.remove());
        for (const element of top.querySelectorAll('meta[charset]')) element.setAttribute('charset', 'utf-8');
        const html = (document.doctype ? '<!DOCTYPE html>' : '') + top.outerHTML;
        const kept = html.slice(0, args.length);
        const texts = document.createTreeWalker(top, NodeFilter.SHOW_TEXT, node =>
          node.data.trim() && !node.parentElement.closest('head, script, style')
            ? NodeFilter.FILTER_ACCEPT : NodeFilter.FILTER_SKIP);
        const routes = 'a[href*="#/"], a[href*="#!"]', isRoute = url => /^#(!|\\/)./.test(url.hash);
        return {
          url: location.href, html: kept.toWellFormed?.() ?? kept, truncated: kept !== html,
          isBlank: !texts.nextNode() && !top.querySelector('a[href], img'),
          hasRoutes: isRoute(location) || all(routes).some(a => a.origin === location.origin && isRoute(a)),
        };
        """)

    /// Wraps a module's script, which runs in the page's own world. The check of the origin uses only
    /// operators and `location`, which a page cannot redefine.
    static func evaluate(_ body: String) -> String {
        """
        async function (call) {
          let isTrusted = call.origins === null;
          for (let i = 0; !isTrusted && i < call.origins.length; i++) {
            isTrusted = call.origins[i] === location.origin;
          }
          if (!isTrusted) throw new Error('a secret is not sent to ' + location.origin);
          return (async (args) => {
        \(body)
          })(call.args);
        }
        """
    }

    static func function(_ body: String) -> String {
        """
        function (args) {
          // A plain name could be the id of an element.
          const memory = globalThis[Symbol.for('mocra')] ??= {};
          const roots = () => {
            const found = [document];
            for (const root of found) {
              for (const element of root.querySelectorAll('*')) {
                if (element.shadowRoot) found.push(element.shadowRoot);
              }
            }
            return found;
          };
          const all = selector => roots().flatMap(root => [...root.querySelectorAll(selector)]);
          const usable = selector => all(selector).find(element => !element.matches(':disabled')
            && element.getClientRects().length > 0 && getComputedStyle(element).visibility === 'visible');
        \(body)
        }
        """
    }
}
