/// The scripts of `scroll` and `more`. Like `PageScripts`, they run in an isolated world.
enum ListScripts {
    private static let census: String = """
        const elements = all('*'), texts = new Set();
        for (const root of roots()) {
          const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
          while (walker.nextNode()) texts.add(walker.currentNode.data.trim());
        }
        for (const link of all('a[href]')) texts.add(link.getAttribute('href'));

        """

    /// Defines `restoreRows`, which puts the rows that `more` has replaced back into a captured tree.
    ///
    /// A list is known by its path of items from the root, because a page may also replace its element.
    static let earlierRows: String = #"""
        const textsOf = item =>
          [item.text, item.link, ...item.children?.flatMap(textsOf) ?? []].filter(Boolean);
        const signature = item => textsOf(item).join('\0');
        const stepsTo = path => path.slice(1).map((item, index) => ({
          node: item.node, tag: item.tag,
          position: path[index].children.filter(other => other.tag === item.tag).indexOf(item),
        }));
        const follow = (top, steps) => steps.reduce((item, step) => {
          const alike = item?.children.filter(child => child.tag === step.tag) ?? [];
          return alike.find(child => child.node === step.node) ?? alike[step.position];
        }, top);
        const restoreRows = top => {
          for (const {steps, shell, rows, known, index} of memory.earlier ?? []) {
            const list = follow(top, steps);
            if (!list) {
              // The last page may have a message in place of the list.
              top.children.find(item => item.tag === 'body')?.children.push({...shell, children: rows});
              continue;
            }
            const current = list.children.filter(item => !item.tag || !known.has(signature(item)));
            list.children = [...current.slice(0, index), ...rows, ...current.slice(index)];
          }
        };

        """#

    /// Defines `keepRows`, which saves the rows of the list that has lost the most text since the mark.
    private static let replacedRows: String = """
        const routeOf = steps => steps.map(step => step.tag + step.position).join();
        const findList = (top, present) => {
          let best = {weight: 0};
          const visit = path => {
            const item = path.at(-1), groups = new Map();
            let total = [item.text, item.link].filter(text => text && !present.has(text)).join('').length;
            for (const child of item.children ?? []) {
              path.push(child);
              const weight = visit(path);
              path.pop();
              total += weight;
              if (!weight || !child.tag) continue;
              const shape = child.tag + ' ' + child.children.find(inner => inner.tag)?.tag;
              if (!groups.has(shape)) groups.set(shape, {tag: child.tag, weight: 0, largest: 0, count: 0});
              const group = groups.get(shape);
              group.weight += weight;
              group.largest = Math.max(group.largest, weight);
              group.count++;
            }
            for (const group of groups.values()) {
              if (item.tag === 'tr' || group.weight <= best.weight) continue;
              // A list and its pager are not two rows, and neither are a row's cells.
              const isKnown = memory.earlier?.some(entry => entry.route === routeOf(stepsTo(path)));
              const isList =
                isKnown || /^(tr|li|article)$/.test(group.tag) || group.largest <= 0.8 * group.weight;
              if (isList) best = {...group, isKnown, path: [...path]};
            }
            return total;
          };
          const total = visit([top]);
          return {...best, total};
        };
        const keepRows = (before, hasLostMuch) => {
          const top = capture(), found = findList(before, new Set(textsOf(top)));
          if (!found.path || found.count < 2 && !found.isKnown && !hasLostMuch) return {};
          const old = found.path.at(-1), steps = stepsTo(found.path), list = follow(top, steps);
          const rowsOf = item => item?.children.filter(child => child.tag === found.tag) ?? [];
          // Rows that stay in a longer list have only changed their text.
          const isLonger = rowsOf(list).length > rowsOf(old).length;
          if (isLonger && rowsOf(old).every(row => row.node.isConnected)) return {};
          const current = new Set(list?.children.map(signature));
          const lost = old.children.filter(row => row.tag && signature(row) && !current.has(signature(row)));
          if (!lost.length) return {};
          const route = routeOf(steps);
          const earlier = memory.earlier ??= [], index = old.children.indexOf(lost[0]);
          let entry = earlier.find(other => other.route === route || other.shell.node === old.node);
          if (!entry) earlier.push(entry = {rows: [], known: new Set(), index});
          Object.assign(entry, {route, steps, shell: {...old, children: []}});
          const fresh = lost.filter(row => !entry.known.has(signature(row)));
          for (const row of fresh) {
            entry.rows.push(row);
            entry.known.add(signature(row));
          }
          // A pager's counter may change too.
          return {isComplete: found.total - found.weight <= 40};
        };

        """

    /// Records the content before a round.
    static let mark: String = PageScripts.function(
        census + DOMScripts.tree + """
            const list = memory.list ??= {seen: new Set()};
            for (const text of texts) list.seen.add(text);
            // A round of scrolling passes rows that it never sees, so it cannot keep them.
            const tree = args.kind === 'more' ? capture() : null;
            Object.assign(list, {elements: new Set(elements), texts, tree});
            """)

    /// Compares the content with the mark. A spinner or a counter changes fewer than three texts.
    static let change: String = PageScripts.function(
        census + DOMScripts.tree + earlierRows + replacedRows + """
            const list = memory.list;
            if (!list) return {hasRows: true, hasGrown: false, isReplaced: true};
            const added = [...texts].filter(text => !list.seen.has(text)).length;
            const removed = [...list.texts].filter(text => !texts.has(text)).length;
            const hasLostMuch = removed >= 3 && 2 * removed >= added;
            const kept = list.tree && removed > 0 ? keepRows(list.tree, hasLostMuch) : {};
            list.newest = elements.findLast(e => !list.elements.has(e) && e.getClientRects().length > 0);
            return {
              hasRows: added >= 3,
              hasGrown: added >= 3 || added > removed || elements.length > list.elements.size
                || added > 0 && 'isComplete' in kept,
              isReplaced: hasLostMuch && !kept.isComplete,
            };
            """)

    /// Scrolls one screen per frame, because content loads when it comes into view. Returns false if it has
    /// to be called again. A page that is too short to scroll still gets the event.
    static let scroll: String = PageScripts.function(
        """
        const element = all(args.selector)[0];
        if (!element) return null;
        const isPage = element === document.documentElement || element === document.body;
        const page = document.scrollingElement ?? document.documentElement;
        const overflows = e => e.scrollHeight > e.clientHeight + 1;
        let box = isPage ? page : element;
        if (isPage && !overflows(page)) {
          const area = e => e.clientWidth * e.clientHeight;
          box = all('*').filter(e => overflows(e) && /auto|scroll/.test(getComputedStyle(e).overflowY))
            .sort((a, b) => area(b) - area(a))[0] ?? page;
        }
        const height = Math.max(50, box === page ? innerHeight : box.clientHeight);
        const end = box.scrollHeight - box.clientHeight, stopAt = performance.now() + 1000;
        let hasMoved = false;
        const move = async top => {
          const before = box.scrollTop;
          box.scrollTo({top, behavior: 'instant'});
          if (box.scrollTop === before) return false;
          await new Promise(done => {
            requestAnimationFrame(() => setTimeout(done));
            setTimeout(done, 1000);
          });
          return hasMoved = true;
        };
        // Below a tall footer, the end of the list is out of view.
        const newest = memory.list?.newest?.getBoundingClientRect().bottom;
        const offset = newest - (box === page ? 0 : box.getBoundingClientRect().top);
        if (memory.list) memory.list.newest = undefined;
        return (async () => {
          if (offset < 0) await move(box.scrollTop + offset - height / 2);
          while (box.scrollTop < end - 1 && await move(Math.min(end, box.scrollTop + height))) {
            if (performance.now() > stopAt && box.scrollTop < end - 1) return false;
          }
          if (!hasMoved || isPage && box !== page) {
            (isPage ? document : element).dispatchEvent(new Event('scroll', {bubbles: isPage}));
          }
          return true;
        })();
        """)
}
