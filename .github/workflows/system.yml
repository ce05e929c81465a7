# Runs the system tests, and fails if any is skipped. They need root and namespaces, which Ubuntu's runners restrict, so they
# run in a privileged container. On Debian, xtask installs the programs that they need.
name: System tests
on:
  workflow_call:
    inputs:
      nightly:
        description: Run the tests at their full size
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: rust:1-bookworm
      # Without an init process, killed orphans would remain as zombies.
      options: --privileged --init
    defaults:
      run:
        # Naming the shell enables pipefail.
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - if: inputs.nightly
        run: echo RUMORMILL_NIGHTLY=1 >> "$GITHUB_ENV"
      - run: cargo xtask test system 2>&1 | tee "$RUNNER_TEMP/system.log"
      - name: Check that no test was skipped
        run: grep -E '^[1-9][0-9]* passed, 0 failed, 0 skipped$' "$RUNNER_TEMP/system.log"
