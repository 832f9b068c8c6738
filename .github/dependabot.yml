version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    # The packages of a group must have matching versions.
    groups:
      aws-sdk: { patterns: ['@aws-sdk/*'] }
      aws-cdk: { patterns: [aws-cdk, aws-cdk-lib, "@aws-cdk/*", cdk-nag, constructs] }
      vitest: { patterns: [vitest, '@vitest/*'] }
    # Skep moves to a new major version of Node by hand.
    ignore:
      - { dependency-name: node, update-types: ['version-update:semver-major'] }
      - { dependency-name: '@types/node', update-types: ['version-update:semver-major'] }
      # Later versions install a telemetry script.
      - { dependency-name: swagger-ui-dist }
  - package-ecosystem: npm
    directory: /site
    schedule: { interval: monthly }
  - package-ecosystem: pip
    directories: [/bindings/python, /test/api, /tools/aws-local]
    schedule: { interval: monthly }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
