/// The scripts that serialize a page. Like `PageScripts`, they run in an isolated world.
enum DOMScripts {
    /// Defines `builtIn`, which gives a node's own properties. A form's fields override those of their name.
    private static let properties: String = """
        const builtIn = node => !(node instanceof HTMLFormElement) ? node : new Proxy(node, {
          get(form, name) {
            const value = Reflect.get(HTMLFormElement.prototype, name, form);
            return typeof value === 'function' ? value.bind(form) : value;
          },
        });

        """

    /// Defines `isHidden`: whether a style sheet hides an element that is no tab or collapsed section.
    private static let visibility: String = #"""
        const neverShown = /^(head|script|style|datalist|option|optgroup|source|track|area|input|rp)$/;
        const panelWords =
          /(^|[^a-z])(tabs?|tab(bed|panel|content)|pane|faqs?|answer|more|extra|rest)([^a-z]|$)/;
        const foldWords = /collaps|accordion|expand|spoiler|toggle|carousel|slide|swiper|truncat/;
        const words = element => ['class', 'id'].map(name => element?.getAttribute(name) ?? '').join(' ')
          .replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase();
        const opened = new Map();
        const isOpenedByControl = element => {
          const root = element.getRootNode(), id = element.getAttribute('id');
          if (!id) return false;
          if (!opened.has(root)) {
            const names = ['aria-controls', 'data-target', 'data-bs-target', 'data-tab', 'href'];
            const controls = root.querySelectorAll(
              '[aria-controls], [data-target], [data-bs-target], [data-tab], a[href^="#"]');
            opened.set(root, new Set([...controls].flatMap(control =>
              names.flatMap(name => (control.getAttribute(name) ?? '').split(/[\s#]+/)))));
          }
          return opened.get(root).has(id);
        };
        const isDisclosure = element => {
          const own = words(element), around = own + ' ' + words(builtIn(element.parentElement));
          if (element.matches('dialog, [role$=dialog], [role=alert], [role=menu], [role=tooltip]')
            || /modal|popup|toast|tooltip|dropdown|error/.test(own)) return false;
          if (element.matches('[role=tabpanel], [role=region], dd') || panelWords.test(around)
            || foldWords.test(around) || isOpenedByControl(element)) return true;
          // Formulas are hidden next to their pictures.
          if (element.querySelector('math')) return true;
          const previous = element.previousElementSibling;
          const before = builtIn(previous), after = builtIn(element.nextElementSibling);
          const isControl = other => other?.matches('[aria-expanded], button, [onclick], [role=button], a');
          const offersMore = other => isControl(other) && /more|show|expand/i.test(other.textContent);
          if (offersMore(before) || offersMore(after)) return true;
          if (!before?.checkVisibility()) return false;
          return before.matches('[aria-expanded], :has(> [aria-expanded])')
            || before.textContent.trim().endsWith('?')
            || !element.matches('a, span, button, li, tr') && getComputedStyle(previous).cursor === 'pointer';
        };
        const isHidden = node => {
          const element = builtIn(node);
          if (neverShown.test(element.localName) || element.matches('html, body, [hidden]')) return false;
          const style = getComputedStyle(node);
          if (style.display !== 'none') {
            if (style.visibility === 'visible') return false;
            // Such elements appear when they are scrolled into view.
            if (element.closest('[class*=anim], [class*=-invisible], [class*=reveal], .wow')) return false;
            const isShown = other => getComputedStyle(other).visibility === 'visible';
            if ([...element.querySelectorAll('*')].some(isShown)) return false;
          }
          // The content extractor has its own rules for inline styles.
          if (element.style.display === 'none') return false;
          // A page that hides its only headline is waiting for something, such as consent.
          const heads = 'main, h1', isSeen = other => other.checkVisibility({visibilityProperty: true});
          if ((element.matches(heads) || element.querySelector(heads))
            && ![...element.ownerDocument.querySelectorAll(heads)].some(isSeen)) return false;
          const hasContent = element.textContent.trim() || element.matches('img, :has(img)');
          return Boolean(hasContent) && !isDisclosure(element);
        };

        """#

    /// Defines `capture`, which copies a document as a tree of items, and `print`, which serializes an item.
    ///
    /// Shadow roots replace their hosts' children, and assigned nodes their slots. A frame's content follows
    /// its element. An item is `{html, text}`, or `{node, tag, open, close, children, link, isHidden}`.
    static let tree: String =
        properties + visibility + #"""
            const voids = new Set(('area base basefont bgsound br col embed frame hr img input '
              + 'keygen link meta param source track wbr').split(' '));
            const raw = new Set(['script', 'style', 'xmp', 'iframe', 'noembed', 'noframes']);
            const entities = {'&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;', '\u00a0': '&nbsp;'};
            const escaped = text => text.replace(/[&<>\u00a0]/g, found => entities[found]);
            const quoted = text => '"' + text.replace(/[&<>"\u00a0]/g, found => entities[found]) + '"';
            const comment = text => `<!--${text.replace(/(^-?|--!?)>/g, '$1 >')}-->`;
            const seen = {hasContent: false, hasVisibleText: false, omittedFrame: null};
            const attributes = (node, place) => builtIn(node).getAttributeNames().map(name => {
              const element = builtIn(node);
              let value = memory.targets?.get(node)?.[name] ?? element.getAttribute(name);
              if (name === 'charset' && element.localName === 'meta') value = 'utf-8';
              if (place.isFramed && /^(href|src|action|poster|data-src)$/.test(name)) {
                try { value = new URL(value, element.baseURI).href; } catch {}
              }
              return ` ${name}=${quoted(value)}`;
            }).join('');
            const captureChildren = (parent, place) => {
              const items = [];
              for (let child = parent.firstChild; child; child = builtIn(child).nextSibling) {
                add(child, place, items);
              }
              return items;
            };
            const captureFrame = (page, place) => {
              const [load] = page.defaultView.performance.getEntriesByType('navigation');
              const hasFailed = load?.responseStatus >= 400 || page.URL.startsWith('chrome-error:');
              if (!page.body || hasFailed) return [];
              const children = captureChildren(page.body, {...place, isFramed: true, depth: place.depth + 1});
              const open = `<div data-frame=${quoted(page.URL)}`;
              return [{node: page.body, tag: 'div', open, close: '</div>', children}];
            };
            const framed = (element, place) => {
              const box = element.getBoundingClientRect(), html = memory.frames?.get(element);
              // A frame in a closed tab has no size, and a tracker's is tiny.
              if (element.checkVisibility() && Math.min(box.width, box.height) < 10) return [];
              if (!place.isShown || getComputedStyle(element).display === 'none') return [];
              if (element.contentDocument) return captureFrame(element.contentDocument, place);
              const isLarge = 4 * box.width * box.height >= innerWidth * innerHeight;
              if (html) seen.hasContent = true;
              if (memory.frames?.has(element) ? html === undefined : isLarge) {
                seen.omittedFrame = element.src;
              }
              return html ? [{html}] : [];
            };
            const add = (original, place, items) => {
              const node = builtIn(original);
              if (node.nodeType === 3 || node.nodeType === 4) {
                const text = place.isText ? node.data.trim() : '';
                if (text) seen.hasContent = true;
                if (text && place.isShown) seen.hasVisibleText = true;
                return items.push({html: escaped(node.data), text});
              }
              if (node.nodeType === 8) items.push({html: comment(node.data)});
              if (node.nodeType !== 1) return;
              const isHTML = node.namespaceURI === 'http://www.w3.org/1999/xhtml';
              let tag = node.localName;
              if (tag === 'noscript' || tag === 'meta' && node.matches('[http-equiv=content-type i]')) return;
              if (place.isFramed && /^(base|link|meta|title)$/.test(tag) && isHTML) return;
              if (tag === 'slot' && isHTML && node.getRootNode().host) {
                return node.assignedNodes({flatten: true}).forEach(child => add(child, place, items));
              }
              if (tag === 'template' || place.depth > 480) return items.push({html: node.outerHTML});
              if (tag === 'frameset') tag = place.depth === 1 ? 'body' : 'div';
              const open = `<${tag}${attributes(original, place)}`;
              const item = {node: original, tag, open, close: `</${tag}>`, children: []};
              item.isHidden = isHTML && place.isShown && place.isText && isHidden(original);
              if (tag === 'a' || tag === 'img') item.link = node.getAttribute(tag === 'a' ? 'href' : 'src');
              if (tag === 'img' || item.link != null) seen.hasContent = true;
              const inner = {
                isFramed: place.isFramed, depth: place.depth + 1, isShown: place.isShown && !item.isHidden,
                isText: place.isText && tag !== 'head',
              };
              if (isHTML && voids.has(tag)) {
                item.close = '';
              } else if (isHTML && raw.has(tag)) {
                item.children = [{html: node.textContent.replace(new RegExp(`</(?=${tag})`, 'gi'), '<\\/')}];
              } else {
                item.children = captureChildren(node.shadowRoot ?? node, inner);
              }
              items.push(item);
              if (isHTML && (tag === 'iframe' || tag === 'frame')) items.push(...framed(node, place));
            };
            const start = {isFramed: false, depth: 0, isShown: true, isText: true};
            const capture = () => {
              const items = [];
              add(document.documentElement, start, items);
              return items[0];
            };
            // A page that hides all its text is waiting for something, and is better read than dropped.
            const mark = item => item.isHidden && seen.hasVisibleText ? ' hidden="css"' : '';
            const print = item =>
              item.html ?? item.open + mark(item) + '>' + item.children.map(print).join('') + item.close;
            const wellFormed = text => text.toWellFormed?.() ?? text;

            """#

    /// Returns the URL and the HTML. `args.texts` are the URLs of files, which become hidden links.
    ///
    /// The root's attribute makes mocra's parser keep the nesting as it is.
    static let snapshot: String = PageScripts.function(
        tree + ListScripts.earlierRows + #"""
            if (!document.documentElement) return {url: location.href, html: '', isBlank: true};
            const top = capture();
            restoreRows(top);
            if (top.tag === 'html') top.open += ' data-mocra-dom=""';
            const body = top.children?.find(item => item.tag === 'body');
            body?.children.push(...args.texts.map(url => ({html: `<a href=${quoted(url)} hidden></a>`})));
            const html = (document.doctype ? '<!DOCTYPE html>' : '') + print(top);
            const kept = html.slice(0, args.length);
            return {
              url: location.href, html: wellFormed(kept), truncated: kept !== html, isBlank: !seen.hasContent,
              omittedFrame: seen.omittedFrame,
            };
            """#)

    /// Runs in a frame of another origin, and returns its content.
    static let frame: String = PageScripts.function(
        tree + "return wellFormed(captureFrame(document, start).map(print).join('').slice(0, args.length));")

    /// Called on a frame's element, with the result of `frame` in `args.texts` if there is one.
    static let attachFrame: String = PageScripts.function(
        "(memory.frames ??= new Map()).set(this, args.texts[0]);")
}
