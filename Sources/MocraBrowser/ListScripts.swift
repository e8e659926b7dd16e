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

    /// Records the content before a round.
    static let mark: String = PageScripts.function(
        census + """
            const list = memory.list ??= {seen: new Set()};
            for (const text of texts) list.seen.add(text);
            Object.assign(list, {elements: new Set(elements), texts});
            """)

    /// Compares the content with the mark. A spinner or a counter changes fewer than three texts.
    static let change: String = PageScripts.function(
        census + """
            const list = memory.list;
            if (!list) return {hasRows: true, hasGrown: false, isReplaced: true};
            const added = [...texts].filter(text => !list.seen.has(text)).length;
            const removed = [...list.texts].filter(text => !texts.has(text)).length;
            list.newest = elements.findLast(e => !list.elements.has(e) && e.getClientRects().length > 0);
            return {
              hasRows: added >= 3,
              hasGrown: added >= 3 || added > removed || elements.length > list.elements.size,
              isReplaced: removed >= 3 && 2 * removed >= added,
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
