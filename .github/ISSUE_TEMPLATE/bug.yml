name: Bug report
description: VegaDB crashed, lost data, or did not behave as documented.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        If you suspect data corruption, copy the data directory before you attempt a repair.
        Remove passwords and private data from anything you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: How can we reproduce it?
      description: For a simulator failure, we only need the commit and the command at the end of the failure report.
  - type: input
    id: version
    attributes:
      label: Version and platform
      description: The output of `vega-server --version`, and your operating system.
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Settings and logs
      description: The server's flags or configuration file, its log, and the output of `vega-client cluster status`.
      render: text
