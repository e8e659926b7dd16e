# Scrapes only the pages listed in a sitemap.
modules:
  - name: manual
    start:
      sitemap: https://docs.example/sitemap.xml
    nodes:
      - key: page
        fields:
          url: { value: "{{page.url}}" }
          title: css:h1
          updated: { css: "time::attr(datetime)", type: time }
          section: { css: "nav .current::text", default: none }
