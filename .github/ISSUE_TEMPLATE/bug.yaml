name: Bug report
description: Report a defect. Report vulnerabilities privately instead, as SECURITY.md describes.
body:
  - type: textarea
    attributes:
      label: What happened
      description: The command, its output, and what you expected. Never include a key or a mnemonic.
    validations: {required: true}
  - type: input
    attributes:
      label: Chain and version
  - type: textarea
    attributes:
      label: Report
      description: Run `kubectl rollcall doctor --report rollcall-report.tar.gz`, review the archive, and attach it.
