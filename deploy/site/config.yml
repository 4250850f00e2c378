# Zensical's settings. build.py adds the navigation and the addresses.
site_name: Ashlar
site_description: The manual of Ashlar, a self-hosted, S3-compatible object store
theme:
  # The pages load no fonts from other hosts.
  font: false
  features: [content.code.copy, navigation.footer, navigation.prune, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
markdown_extensions:
  - attr_list
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}
