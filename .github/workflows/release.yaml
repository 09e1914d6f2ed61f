# A tag such as v1.0.0 publishes a release. docs/releases.md describes it.
name: release
on:
  push: {tags: ["v*"]}
permissions: {contents: read}

jobs:
  notes: # without them there is no release, so check this first
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - run: release/notes "$GITHUB_REF_NAME"

  test:
    needs: notes
    uses: ./.github/workflows/test.yaml

  nightly: # with make test-all, and a whole round of the search
    needs: test
    uses: ./.github/workflows/nightly.yaml

  publish:
    needs: [test, nightly]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release
      packages: write # the images and the chart
      id-token: write # the signatures
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with: {fetch-depth: 0} # with all tags, of which the newest is the latest release
      - uses: actions/setup-go@4b73464bb391d4059bd26b0524d20df3927bd417 # v6.3.0
        with: {go-version: "1.27", check-latest: true} # the newest patch release
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - run: make vulncheck
      - run: make dist VERSION="$GITHUB_REF_NAME"
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        env: {GH_TOKEN: "${{ github.token }}"}
      - run: release/publish "$GITHUB_REF_NAME"
        env: {GH_TOKEN: "${{ github.token }}"}
