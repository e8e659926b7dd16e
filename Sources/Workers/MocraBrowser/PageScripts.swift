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

    /// Focuses a field. Returns `needsKeys` if the caller is to type the text, and otherwise enters it.
    ///
    /// A secret is entered by the call that checks the origin, so that no navigation can come between.
    static let fill: String = function(
        #"""
        if (args.origins && !args.origins.includes(location.origin)) {
          throw new Error(`a secret is not sent to ${location.origin}`);
        }
        const element = args.appends ? all(':focus').at(-1) : usable(args.selector);
        if (!element && !args.appends) return null;
        const fire = name => element.dispatchEvent(new Event(name, {bubbles: true, composed: true}));
        const isField = element?.matches('input:not([type=checkbox], [type=radio], [type=file]), textarea');
        if (args.appends && !isField && !element?.isContentEditable) {
          throw new Error('no text field has the focus: click one first');
        }
        memory.field = element;
        element.focus();
        if (element.localName === 'select') {
          const option = [...element.options].find(o => o.value === args.value || o.label === args.value);
          if (!option) return null;
          option.selected = true;
          fire('input');
          return {};
        }
        if (!isField && !element.isContentEditable) throw new Error('the element takes no text: use click');
        if (!args.appends) isField ? element.select() : getSelection().selectAllChildren(element);
        const hasFocus = !isField || element.matches(':focus');
        const takesKeys = !isField || element.selectionStart !== null || /email|number/.test(element.type);
        if (hasFocus && takesKeys && !args.origins && /^[^\x00-\x1f\x7f]{1,200}$/.test(args.value)) {
          return {needsKeys: true};
        }
        const key = [...args.value].at(-1) ?? 'Backspace';
        const strike = name =>
          element.dispatchEvent(new KeyboardEvent(name, {key, bubbles: true, composed: true}));
        strike('keydown');
        if (hasFocus) document.execCommand('insertText', false, args.value);
        if (isField && !args.appends && element.value !== args.value && element.selectionStart === null) {
          element.value = args.value;
          fire('input');
        }
        strike('keyup');
        return {};
        """#)

    /// Tells the page that the field of the last `fill` has its final value.
    static let commitField: String = function(
        "memory.field?.dispatchEvent(new Event('change', {bubbles: true, composed: true}));")

    /// Makes forms submit in this tab, because the URL of a new one lacks their body. A snapshot has the
    /// original targets.
    static let keepFormsInTab: String = function(
        """
        const frames = new Set(all('iframe[name], frame[name]').map(frame => frame.name));
        const usual = document.querySelector('base[target]')?.target;
        for (const element of all('form, [formtarget]')) {
          const name = element.localName === 'form' ? 'target' : 'formtarget';
          const own = element.getAttribute(name), target = own || usual;
          if (!target || /^_(self|top|parent)$/i.test(target) || frames.has(target)) continue;
          (memory.targets ??= new WeakMap()).set(element, {[name]: own});
          element.setAttribute(name, '_self');
        }
        """)

    static let location: String = function("return location.href;")

    static let hasStorage: String = function(
        "try { return localStorage.length + sessionStorage.length > 0; } catch { return false; }")

    static let navigate: String = function("location.assign(args.texts[0]);")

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
