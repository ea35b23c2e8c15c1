# Used by `make lint`. Each linter has found bugs or keeps the code consistent. A linter that is silenced
# more often than obeyed is removed.
version: "2"

run:
  build-tags: [compat, kernels, record]

linters:
  default: none
  enable:
    - errcheck
    - errorlint # errors are wrapped, so compare them with errors.Is and errors.As
    - gocritic
    - govet
    - ineffassign
    - misspell
    - nolintlint # a nolint comment names its linter and the reason
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
  settings:
    errcheck:
      exclude-functions:
        # Writing to a hash never fails, and a program cannot handle a failure to write to the terminal.
        - (*github.com/cespare/xxhash/v2.Digest).Write
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      errorf: false # "%w: %v" is allowed: it hides errors of a library from callers on purpose
    gocritic:
      disabled-checks:
        - appendAssign # append(s[:n:n], tail...) makes a copy on purpose
        - ifElseChain # staticcheck reports the cases where a switch is clearer
        - singleCaseSwitch # a switch over kinds may have one kind
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: exported
          arguments: [disableStutteringCheck]
        - name: increment-decrement
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks:
        - all
        - -ST1000 # revive checks package comments
        - -ST1003 # names that quote C names have underscores
        - -ST1016 # revive checks receiver names
        - -ST102* # see the exclusion below
        - -QF1001 # De Morgan: a negated condition can be clearer
        - -QF1008 # naming the embedded field shows where a field comes from
  exclusions:
    rules:
      # Every exported name needs a comment, but not in the standard form.
      - linters: [revive]
        text: comment on exported .+ should be of the form
      # A deferred Close is for files that were only read, or after a failure. Code that writes a file checks Close.
      - linters: [errcheck]
        source: defer .+\.Close\(\)$
      # In a test Close is clean-up.
      - linters: [errcheck]
        path: _test\.go
        source: \.Close\(\)
      # A test may compare an error with the one that it injected.
      - linters: [errorlint]
        path: _test\.go
        text: comparing with

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofmt]
