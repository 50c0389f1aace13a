# The site's settings for Zensical. `build.py` adds the man pages to the navigation, and uses the result.
site_name: pyovn
site_description: OVN and Open vSwitch in Python, with tools that explain why a packet was dropped
docs_dir: site-pages
site_dir: site

theme:
  # Readers may have no network, so the site uses the system's fonts.
  font: false
  icon:
    logo: lucide/network
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - search.highlight
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate

plugins:
  - search
  - offline

extra:
  # With a script of this name, the plugin `offline` does not load one from the internet.
  polyfills:
    - assets/iframe-worker.js
extra_css:
  - assets/style.css

markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as on GitHub, so that one link works in both places.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

nav:
  - Manual:
      - Start:
          - README.md
          - guides/install.md
          - concepts/ovn.md
          - tutorials/lab.md
          - tutorials/getting-started.md
          - reference/glossary.md
      - Diagnose a cloud:
          - guides/diagnose.md
          - guides/openstack.md
          - guides/kubernetes.md
          - reference/why.md
          - reference/problems.md
          - guides/probe.md
          - guides/history.md
          - guides/acls.md
          - reference/map.md
          - reference/clouds.md
          - reference/outside.md
      - Test in the lab:
          - guides/testing.md
          - guides/cloud-copy.md
          - reference/lab.md
          - reference/lab-python.md
          - api.md
      - Build a network:
          - guides/apply.md
          - reference/topology.md
          - guides/provider-network.md
          - guides/gateways.md
          - guides/health-checks.md
          - guides/bgp.md
          - guides/neutron.md
          - guides/containers.md
          - guides/clients.md
      - Secure it:
          - reference/trust-model.md
          - guides/tls.md
          - guides/ipsec.md
          - SECURITY.md
      - Operate it:
          - guides/migrate.md
          - guides/monitoring.md
          - guides/backup.md
          - guides/clusters.md
          - guides/upgrade.md
          - guides/replace-host.md
          - guides/image.md
          - reference/sizing.md
      - Reference:
          - reference/limits.md
          - reference/programs.md
          - reference/restarts.md
          - reference/datapath.md
          - reference/host-networking.md
          - reference/measurements.md
          - CHANGELOG.md
  - Man pages:
      - man/README.md
  - Contributing:
      - CONTRIBUTING.md
      - ARCHITECTURE.md
      - internals/changes.md
      - internals/releasing.md
      - internals/diagnostics.md
      - internals/datapath.md
      - internals/acl.md
      - internals/clouds.md
