# golangci-lint run, by `go tool -modfile=tools/lint/go.mod golangci-lint run`
# from the top folder; every other module (test/cluster, images/build, ...) is
# run from its own folder with the same file. Each linter is named: a new
# version turns nothing on by itself.
version: "2"
run:
  # Files behind tags are code too.
  build-tags: [adopt, bench, browser, chain, daemons, e2e, integration, long, record, sim]
  modules-download-mode: readonly
  # Wait for another instance, such as an editor's, instead of failing.
  allow-serial-runners: true
linters:
  default: none
  enable:
    - bodyclose      # every HTTP answer is closed
    - contextcheck   # a context that came in is the one that goes on
    - copyloopvar
    - depguard       # imports point one way
    - dupword        # the the
    - durationcheck  # time.Second * time.Second
    - errcheck
    - errorlint      # errors.Is and As, %w
    - forcetypeassert
    - gocritic
    - gocyclo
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
    depguard:
      # The layers of docs/development/source-layout.md. Each rule keeps the lower layers from
      # importing one layer. A new package under internal is in the lowest layer until it is listed.
      rules:
        api:
          files: ["${config-path}/api/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/, desc: the API has no dependencies}
        chain:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{chain,roster,kube,census,checkup,state,plan,step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/chain, desc: a higher layer}
        roster:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{roster,kube,census,checkup,state,plan,step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/roster, desc: a higher layer}
        kube:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{kube,census,checkup,state,plan,step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/kube, desc: a higher layer}
        census:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{census,checkup,state,plan,step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/census, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/internal/checkup, desc: a higher layer}
        state:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{state,plan,step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/state, desc: a higher layer}
        plan:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{plan,step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/plan, desc: a higher layer}
        step:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{step,adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/step, desc: a higher layer}
        services:
          files: ["${config-path}/internal/**", "!${config-path}/internal/{adopt,board,bootstrap,rbac,runs,wrapper}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/internal/adopt, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/internal/board, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/internal/bootstrap, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/internal/wrapper, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/internal/rbac, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/internal/runs, desc: a higher layer}
        pending:
          files: ["${config-path}/steps/internal/**", "!${config-path}/steps/internal/{pending,planning,haltheight,upgradeguard,haltrestart,operations,reconciler}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/steps/internal/pending, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/steps/internal/planning, desc: a higher layer}
        operations:
          files: ["${config-path}/steps/internal/**", "!${config-path}/steps/internal/{operations,reconciler}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/steps/internal/operations, desc: the shared packages know no operation}
        reconciler:
          files: ["${config-path}/steps/internal/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/steps/internal/reconciler, desc: a higher layer}
            - {pkg: github.com/rollcall-dev/rollcall/steps/run, desc: a higher layer}
        steps:
          files: ["${config-path}/{api,internal}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/steps, desc: a higher layer}
        steps-are-not-libraries:
          list-mode: lax
          files: ["${config-path}/steps/*/**", "!${config-path}/steps/run/**", "!$test"]
          allow:
            - github.com/rollcall-dev/rollcall/steps/internal/
            - github.com/rollcall-dev/rollcall/steps/run$
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/steps/, desc: move shared code to steps/internal}
        commands:
          files: ["${config-path}/{api,internal,steps}/**", "!$test"]
          deny:
            - {pkg: github.com/rollcall-dev/rollcall/cmd/, desc: a higher layer}
    gocyclo:
      min-complexity: 20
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
      enabled-checks: [ruleguard]
      settings:
        ruleguard: {rules: "${config-path}/tools/lintrules/rules.go", failOn: all}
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
      # requireFields() gets its pairs from the lines right above.
      - path: internal/chain/comet/parse\.go
        linters: [forcetypeassert]
      # A test is a list of cases, whose length is no complexity.
      - path: _test\.go
        linters: [gocyclo]
      # Functions that are above the limit. Split one when you change it, and add none.
      - {linters: [gocyclo], path: internal/bootstrap/devnet/devnet\.go, text: '[`.]Complete`'}
      - {linters: [gocyclo], path: internal/wrapper/node/node\.go, text: '[`.]runOnce`'}
      - {linters: [gocyclo], path: internal/wrapper/node/verification\.go, text: '[`.]checkProgress`'}
      - {linters: [gocyclo], path: internal/census/consensus\.go, text: '[`.]readSetAndCommits`'}
      - {linters: [gocyclo], path: internal/chain/exec/run\.go, text: '[`.]runCommand`'}
      - {linters: [gocyclo], path: test/standin/standin\.go, text: '[`.]serve`'}
      - {linters: [gocyclo], path: internal/plan/roll\.go, text: '[`.]nextValidators`'}
      - {linters: [gocyclo], path: internal/plan/upgrade\.go, text: '[`.]MakeUpgrade`'}
      - {linters: [gocyclo], path: internal/state/lock/acquire\.go, text: '[`.]acquireWithToken`'}
      - {linters: [gocyclo], path: internal/state/network/replica\.go, text: '[`.]write`'}
      - {linters: [gocyclo], path: steps/makegenesis/maker\.go, text: '[`.]createGenesis`'}
      - {linters: [gocyclo], path: steps/restorestate/restorestate\.go, text: '[`.]Restore`'}
      - {linters: [gocyclo], path: test/history/generate\.go, text: '[`.]Generate`'}
      - {linters: [gocyclo], path: test/sim/chainmodel/tx\.go, text: '[`.]check`'}
      - {linters: [gocyclo], path: test/sim/resync\.go, text: '[`.]replaceData`'}
      - {linters: [gocyclo], path: test/sim/user\.go, text: '[`.]edit`'}
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
