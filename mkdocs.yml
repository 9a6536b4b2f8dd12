# The manual as a site that works offline: `mkdocs build`, then open build/manual/index.html.
# The navigation is read from docs/README.md, by the hooks.
site_name: keel manual
site_dir: build/manual
use_directory_urls: false  # a browser that reads from disk does not open the index.html of a directory
hooks: [tools/manual_site/hooks.py]
plugins: [search]
theme:
  name: null
  custom_dir: tools/manual_site/theme
  static_templates: [search.html]
  search_index_only: true  # mkdocs' own script needs a web worker, which browsers refuse under file://
markdown_extensions:
  - toc: {permalink: "#", toc_depth: 3}
