name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:
  # A trial of a release: it runs every job, and publishes nothing.
  workflow_dispatch:
  # Advisories also appear while the code does not change.
  schedule:
    - cron: "17 5 * * 1"

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # `rust-version` of Cargo.toml, with which releases are built too.
  OLDEST_RUST: 1.94.0
  # Each release of Clippy has other lints.
  LINTING_RUST: 1.95.0

jobs:
  lint:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.LINTING_RUST }}
          components: clippy, rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: cargo fmt --all --check
      - name: Clippy and rustdoc
        run: .ci/check-lints

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.OLDEST_RUST }}
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/check-dependencies advisories

  test:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.OLDEST_RUST }}
      - uses: Swatinem/rust-cache@v2
      - run: cargo test --locked
      - run: .ci/test-other-crates --locked

  # A job of its own, so that its failure holds back only the files for macOS.
  test-macos:
    if: github.event_name != 'schedule'
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.OLDEST_RUST }}
      - uses: Swatinem/rust-cache@v2
      - run: cargo test --locked
      - run: .ci/test-other-crates --locked

  # Without a cache, so that nothing of an earlier run gets into a release.
  build:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    needs: [lint, dependencies, test]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
      - name: Check the tag, and take its notes from the changelog
        run: |
          mkdir target
          tag=$GITHUB_REF_NAME
          [ "$GITHUB_REF_TYPE" = tag ] || tag=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          .ci/release-notes "$tag" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_SHA" >target/notes.md
      - uses: mamba-org/setup-micromamba@v3
      - uses: docker/setup-qemu-action@v4
      - name: Build the files
        run: |
          status=0
          docker/release || status=$?
          if [ $status != 3 ] || [ ! -e target/release-files/SHA256SUMS ]; then exit $status; fi
          echo "::error::The build for macOS has failed, so the release has only the files for Linux."
          printf '\nThis release has no files for macOS, because they could not be built.\n' >>target/notes.md
      - name: Test the wheel for x86-64, whose binary is also that of the archive
        run: HIGHWATER_WHEEL=$(echo target/release-files/*x86_64.whl) python/check
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: |
            target/notes.md
            target/release-files
          if-no-files-found: error

  # Only this job may write to the repository, and it runs no code of the dependencies.
  release:
    needs: [build, test-macos]
    if: ${{ !cancelled() && needs.build.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Hold back the files for macOS
        if: needs.test-macos.result != 'success'
        run: |
          grep -q macos release-files/SHA256SUMS || exit 0
          rm release-files/*macos*
          sed -i /macos/d release-files/SHA256SUMS
          printf '\nThis release has no files for macOS, because the tests did not pass there.\n' >>notes.md
      - name: Check the files, and show the release
        run: |
          (cd release-files && sha256sum --check --strict SHA256SUMS)
          cat notes.md >>"$GITHUB_STEP_SUMMARY"
      - name: Publish
        if: github.event_name == 'push'
        run: gh release create "$GITHUB_REF_NAME" release-files/* --verify-tag --title "Highwater ${GITHUB_REF_NAME#v}" --notes-file notes.md
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
