# The settings of the site that `make docs` builds. tools/build-site adds the folders, and the
# navigation from the README of each part.
site_name: Dougong
use_directory_urls: false
extra_css: [site.css]
theme:
  name: material
  # The theme would otherwise load its fonts from another host.
  font: false
  features: [navigation.tabs, navigation.indexes, navigation.top, search.highlight]
  palette:
    primary: blue grey
    accent: deep orange
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true, toc_depth: 3}
plugins:
  search: {}
  # These are the pages of 0.2.0, which had no parts.
  redirects:
    redirect_maps:
      addresses.md: operate/addresses.md
      backup.md: operate/backup.md
      blocking.md: build/blocking.md
      choosing.md: start/choosing.md
      commands.md: reference/commands.md
      config-file.md: operate/config-file.md
      configuration.md: reference/options.md
      connecting.md: build/connecting.md
      disk-format.md: internals/disk-format.md
      django.md: build/django.md
      eviction.md: operate/eviction.md
      guarantees.md: build/guarantees.md
      install.md: start/install.md
      locks.md: build/locks.md
      monitoring.md: operate/monitoring.md
      moving.md: operate/moving.md
      nodes.md: operate/nodes.md
      notifications.md: build/notifications.md
      performance.md: operate/performance.md
      placement.md: operate/growing.md
      protocol.md: internals/protocol.md
      pubsub.md: build/pubsub.md
      python.md: build/python.md
      ring.md: build/ring.md
      rules.md: internals/rules.md
      scripts.md: build/scripts.md
      streams.md: build/streams.md
      tls.md: operate/tls.md
      transactions.md: build/transactions.md
      tutorial.md: start/tutorial.md
      upgrades.md: operate/upgrades.md
      users.md: operate/users.md
      zookeeper.md: build/zookeeper.md
