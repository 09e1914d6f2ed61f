# Every test, one round of the search for bugs, the fuzzers, the comparisons with MinIO and the check for known
# vulnerabilities: every night, and before a release.
name: nightly
on:
  schedule: [{cron: "17 1 * * *"}]
  workflow_dispatch:
  workflow_call:
permissions: {contents: read}

jobs:
  test-all:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false} # this job runs the programs of others
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", check-latest: true, cache: false}
      - run: .ci/peers
      # The tests call Compose by its older name.
      - run: sudo ln -s /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/
      - run: sudo --preserve-env env "PATH=$PWD/bin/peers:$PATH" .ci/run test-all rivals

  search: # each job ends with its part of one round
    runs-on: ubuntu-24.04
    timeout-minutes: 360 # the longest that a job may take, which is why there are several
    strategy:
      fail-fast: false
      matrix: {part: [0, 1, 2, 3, 4, 5, 6, 7]}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", check-latest: true}
      - run: sudo ln -s /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run search DURATION=0 SEARCH='-part ${{ matrix.part }} -of ${{ strategy.job-total }}'
      - uses: actions/upload-artifact@v4
        if: failure()
        with: {name: "search-logs-${{ matrix.part }}", path: search-logs}

  others:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix: {target: [fuzz-short FUZZTIME=2m, sim-bugs, vulncheck, upgrade STRIDE=3]}
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # for the previous release
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", check-latest: true}
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.target }}

  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false} # this job runs the programs of others
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", check-latest: true, cache: false}
      - run: sudo --preserve-env env "PATH=$PATH" .ci/kubernetes
