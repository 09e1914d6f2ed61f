# Every push and pull request is tested as on any other machine: .ci/run installs what is missing.
name: test
on:
  push: {branches: [main]}
  pull_request:
  workflow_call:
permissions: {contents: read}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", check-latest: true} # the newest patch release
      # The tests call Compose by its older name.
      - run: sudo ln -s /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/
      # Some tests mount disks and cut networks, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run
