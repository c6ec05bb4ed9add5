# golangci-lint run, by `go tool -modfile=tools/lint/go.mod golangci-lint run`
# from the top folder; every other module (test/cluster, images/build, ...) is
# run from its own folder with the same file. Each linter is named: a new
# version turns nothing on by itself.
version: "2"
run:
  # Files behind tags are code too.
  build-tags: [adopt, bench, browser, chain, daemons, e2e, foreign, integration, live, long, nodes, record, recovery, sim, soak]
  modules-download-mode: readonly
  # Wait for another instance, such as an editor's, instead of failing.
  allow-serial-runners: true
linters:
  default: none
  enable:
    - bodyclose      # every HTTP answer is closed
    - contextcheck   # a context that came in is the one that goes on
    - copyloopvar
    - dupword        # the the
    - durationcheck  # time.Second * time.Second
    - errcheck
    - errorlint      # errors.Is and As, %w
    - forcetypeassert
    - gocritic
    - govet
    - ineffassign
    - intrange
    - misspell
    - nilerr
    - noctx          # every request has a deadline
    - nolintlint     # exceptions name their linter and say why
    - revive         # exported names are documented, packages too
    - rowserrcheck
    - staticcheck
    - testifylint
    - thelper
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - usetesting     # t.Context, t.TempDir
    - wastedassign
  settings:
    errcheck:
      check-type-assertions: false
      exclude-functions:
        # Writes to a terminal or a tabwriter; its Flush is checked.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # bodyclose sees to it that an answer is closed; the reading tells what failed.
        - (io.ReadCloser).Close
    dupword:
      ignore: [hunter2, zoo] # part of test keys
    errorlint:
      errorf-multi: true
    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - hugeParam      # configurations are values on purpose: a step can't change its caller's
        - rangeValCopy
        - evalOrder      # "return p, p.up()" on pointers, where the order changes nothing
    govet:
      enable: [nilness, reflectvaluecompare, unusedwrite]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: exported
          arguments: [checkPrivateReceivers]
        - name: indent-error-flow
        - name: package-comments
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: unexported-return
        - name: var-naming
    staticcheck:
      checks: [all, -ST1000, -QF1001]
    thelper:
      test: {begin: false} # scenes in tables are tests, not helpers: a failure is theirs
      tb: {name: false}    # testing.TB is t here, like testing.T: most callers have one
  exclusions:
    generated: strict
    rules:
      # Tests may do without comments and may assert types: a panic fails them too.
      - path: _test\.go
        linters: [forcetypeassert, unparam]
      - path: _test\.go
        linters: [revive]
        text: exported
      # Errors with line breaks and keys with spaces are what some tests are about.
      - path: _test\.go
        linters: [gocritic, revive]
        text: (mapKey|error-strings)
      # Helpers of tests take their deadline from t.Context().
      - path: _test\.go
        linters: [contextcheck]
      # The model's types are what the checker hands back: a panic fails the test.
      - path: test/lock/model\.go
        linters: [forcetypeassert]
      # missing() gets its pairs from the lines right above.
      - path: internal/chain/comet/parse\.go
        linters: [forcetypeassert]
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
