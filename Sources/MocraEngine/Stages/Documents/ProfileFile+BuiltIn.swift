extension ProfileFile {
    /// The built-in profiles, in the format of `--profile FILE`.
    static let builtInText: String = #"""
        [[profiles]]
        name = "WordPress"
        marks = [
          { css = 'link[rel="https://api.w.org/"]', base = '^(.*?/)(index\.php/?)?(wp-json/|\?rest_)' },
          { css = 'link[href*="/wp-content/themes/"]', base = '^([^?]*?/)wp-content/' },
        ]
        views = [
          '[?&](replytocom|feed|share)=',
          '/feed/((atom|rdf|rss2?)/)?$',
          '^/(wp-admin/|wp-login\.php|xmlrpc\.php)',
          '^/wp-content/uploads/.*\.(avif|gif|jpe?g|png|webp)$',
        ]
        lists = [
          '^/(index\.php/)?(author|category|tag)/',
          '^/(index\.php/)?(19|20)\d\d/(\d\d/){0,2}(page/\d+/)?$',
          '^/(index\.php)?\?(.*&)?(author|cat|m|tag)=',
          # The parts of the sitemap that have only such lists.
          '(wp-sitemap-|[?&]sitemap=)(taxonomies|users)',
          '/(author|category|post_tag)-sitemap\d*\.xml$',
        ]
        sitemap = { url = "?sitemap=index", needs = 'posts-post-|sitemap-subtype=post(&|$)|/post-sitemap' }
        changes = { kind = "wordpress-rest", api = "?rest_route=/" }

        [[profiles]]
        name = "MediaWiki"
        marks = [{ css = 'link[rel=EditURI]', base = '^([^?]*/)api\.php' }]
        # Articles are often in /wiki/, and the scripts in /w/.
        beyond_base = true
        views = [
          '[?&]action=(credits|delete|edit|formedit|history|info|protect|purge|raw|watch)(&|$)',
          '[?&]veaction=',
          '^/index\.php.*[?&](curid|diff|mobileaction|oldid|printable|redirect|useskin)=',
          '[/=](Special|Especial|Speciaal|Speciale|Specjalna|Spezial|Spécial|Служебная|特別|特殊)(:|%3A)',
        ]
        # The search form names the special pages in the wiki's language.
        view_namespace = '#searchform input[type=hidden][name=title]'
        # Special pages have translated names too, so their links are known by their places.
        keep = '''
          a[href*=":AllPages"], a[href*=":MyLanguage/"], a[href*=":SpecialPages"],
          #t-specialpages a, .mw-allpages-nav a, html:not([lang^=en]) #mw-specialpagesgroup-pages + * a,
          html:not([lang^=en]) .mw-parser-output
            a:is([href*="?title="], :not([href*="?"])):not([href*="&"], .mw-magiclink-isbn)'''
        changes = { kind = "mediawiki-recent-changes", api = "api.php" }

        [[profiles]]
        name = "Trac"
        marks = [
          { css = 'link[href*="/chrome/common/css/trac.css"]', base = '^([^?]*/)chrome/common/' },
          { css = 'link[rel=help][href$="/wiki/TracGuide"]', base = '^([^?]*/)wiki/TracGuide' },
        ]
        views = [
          '[?&](action|annotate|asc|cnum_\w+|desc|format|order|replyto|rev|sort|version)=',
          '^/(about|changeset|diff|export|log|login|newticket|prefs|search|timeline|zip-attachment)([/?]|$)',
        ]
        # The later pages of a query repeat its order.
        keep = '.paging a'

        [[profiles]]
        name = "cgit"
        marks = [{ css = '#cgit table.tabs a', text = '^(index|summary)$', base = '^([^?]*/)' }]
        views = [
          '[?&](id|id2|q|s|showmsg)=',
          '^/(atom|blame|commit|diff|log|patch|plain|rawdiff|refs|snapshot|stats|tag)([/?]|$)',
        ]
        # On the index, a repository may have the name of a view.
        keep = '.toplevel-repo a, .sublevel-repo a, .pager a'

        [[profiles]]
        name = "directory listing"
        marks = [{ css = 'title', text = '^\s*Index of /' }]
        views = ['/\?C=[DMNS]([;&]O=[AD])?([;&][FVP]=[^;&]*)*$']
        """#
}
