name: Run as root
description: Sets up Go and the build caches, and runs a command as root, which the embedded cluster needs.
inputs:
  command:
    description: The command line.
    required: true
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: go.mod
        cache: false
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/go-build
          ~/.cache/rollcall/bin
          ~/go/pkg/mod
        key: build-${{ runner.arch }}-${{ github.job }}-${{ hashFiles('**/go.sum') }}
        restore-keys: build-${{ runner.arch }}-
    - shell: bash
      env:
        COMMAND: ${{ inputs.command }}
      run: sudo env "HOME=$HOME" "PATH=$PATH" "GOTOOLCHAIN=$GOTOOLCHAIN" bash -c "$COMMAND"
    - name: Return the caches to the runner's user
      shell: bash
      run: sudo chown -R "$USER" ~/.cache ~/go
