name: Bug report
description: Skep did something wrong
labels: [bug]
body:
  - type: markdown
    attributes:
      value: For a vulnerability, follow SECURITY.md instead. Remove tokens and tracker passkeys from what you paste.
  - type: textarea
    id: steps
    attributes:
      label: What did you run?
      description: Give the commands and the scenario file. For a simulated run, give the seed, which repeats it exactly.
      render: shell
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What happened, and what did you expect?
      description: With SKEP_DEBUG=1, Skep prints stack traces.
    validations:
      required: true
  - type: textarea
    id: system
    attributes:
      label: Your system
      description: Give your operating system, and the output of `skep --version` and `skep doctor`.
      render: text
    validations:
      required: true
