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
  # `rust-version` of Cargo.toml.
  RUST: "1.100"
  PYTHON: "3.15"
  GO: "1.27"
  JAVA: "25"
  MAVEN: "3.10.3"
  NODE: "26"

jobs:
  # The lints, the tests and the compatibility suites. They expect root on Debian, and mount small disks.
  gate:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    container:
      image: python:3.15-bookworm
      options: --privileged --init
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: git config --system --add safe.directory '*'
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUST }}
          components: clippy, rustfmt
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: ${{ env.JAVA }}
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: ${{ env.MAVEN }}
      - uses: actions/setup-go@v7
        with:
          go-version: ${{ env.GO }}
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ env.NODE }}
      - uses: mamba-org/setup-micromamba@v3
      - run: compat-tests/install-packages
      - run: .ci/run gate library cluster security tools drill
        env:
          # The runner keeps no cache, and has a small disk.
          CARGO_PROFILE_DEV_INCREMENTAL: "false"

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUST }}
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
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUST }}
      - uses: Swatinem/rust-cache@v2
      # Captured output is lost if a test hangs or aborts.
      - run: cargo test --locked -- --no-capture
      - run: .ci/test-other-crates --locked -- --no-capture

  # A job of its own, so that its failure holds back only the files for macOS.
  test-macos:
    if: github.event_name != 'schedule'
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUST }}
      - uses: Swatinem/rust-cache@v2
      - run: cargo test --locked -- --no-capture
      - run: .ci/test-other-crates --locked -- --no-capture

  # Without a cache, so that nothing of an earlier run gets into a release.
  build-linux:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    needs: [gate, dependencies, test]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
      - name: Check the tag, and take its notes from the changelog
        run: |
          mkdir target
          tag=$GITHUB_REF_NAME
          [ "$GITHUB_REF_TYPE" = tag ] || tag=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          .ci/release-notes "$tag" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_SHA" >target/notes.md
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUST }}
          targets: aarch64-unknown-linux-gnu
          components: llvm-tools
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ env.PYTHON }}
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: ${{ env.JAVA }}
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: ${{ env.MAVEN }}
      - uses: docker/setup-qemu-action@v4
      - run: docker/release
      - name: Test the wheel for x86-64, whose binary is also that of the archive
        run: HIGHWATER_WHEEL=$(echo target/release-files/*x86_64.whl) python/check
      - uses: actions/upload-artifact@v7
        with:
          name: linux
          path: |
            target/notes.md
            target/release-files
          if-no-files-found: error

  start-linux:
    needs: build-linux
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: linux
          path: target
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ env.PYTHON }}
      - run: compat-tests/production/run failover target/release-files

  build-and-start-macos:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    needs: test-macos
    runs-on: macos-15
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUST }}
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ env.PYTHON }}
      - name: Install the programs that the scripts expect
        run: |
          brew install bash coreutils gnu-tar
          printf '%s\n' "$(brew --prefix)"/opt/{bash/bin,{coreutils,gnu-tar}/libexec/gnubin} >>"$GITHUB_PATH"
      - run: docker/release
      - run: compat-tests/production/run failover target/release-files
      - uses: actions/upload-artifact@v7
        with:
          name: macos
          path: target/release-files
          if-no-files-found: error

  # Only this job may write to the repository, and it runs no code of the dependencies.
  release:
    needs: [start-linux, build-and-start-macos]
    if: ${{ !cancelled() && needs.start-linux.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: linux
      - if: needs.build-and-start-macos.result == 'success'
        uses: actions/download-artifact@v8
        with:
          name: macos
          path: macos
      - name: Add the files for macOS, or say why there are none
        run: |
          if [ -d macos ]; then
            cat macos/SHA256SUMS >>release-files/SHA256SUMS
            mv macos/highwater-* release-files
          else
            printf '\nThis release has no files for macOS, because the build or a test failed there.\n' >>notes.md
          fi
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
