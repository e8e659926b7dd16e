# Tests a version tag, builds the archive, the Debian package and the wheels, audits the archive's components, and
# attaches them all to a GitHub release, with the image. It uploads nothing to PyPI.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  # Tests and builds share a job, so that both use the dependency versions that SwiftPM resolves first.
  packages:
    runs-on: ubuntu-24.04
    container:
      # scripts/lower-glibc covers this image's glibc, and no newer one.
      image: swift:6.3-bookworm
      # The tests use io_uring and namespaces, and leave killed processes for init to reap.
      options: --privileged --init --ulimit memlock=-1
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
      - name: Check that the tag names this version
        run: grep -F "version: String = \"${GITHUB_REF_NAME#v}\"" Sources/Client/MocraHTTP/Release.swift
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          scripts/bootstrap --test
          # Chromium's sandbox needs user namespaces, which Ubuntu's kernel restricts.
          sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0
      - name: Test
        run: .ci/run
      - name: Test the optimized binaries
        run: scripts/test-full release
      - name: Build
        run: make dist package wheel
      - name: Collect the files
        run: |
          mkdir release
          cp .build/dist/mocra-* .build/package/mocra_*.deb .build/wheel/*.whl Package.resolved release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release
          if-no-files-found: error

  audit:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Install Grype
        run: |
          "$CONDA/bin/conda" create -y -p "$PWD/.build/grype" --override-channels -c conda-forge grype
      - name: Check for known vulnerabilities
        run: scripts/audit release/mocra-*.cdx.json

  publish:
    needs: [packages, audit]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Build the image
        run: |
          image="mocra:${GITHUB_REF_NAME#v}"
          # The image installs the package that is published, instead of compiling it again.
          mkdir -p prebuilt/source/.build/package
          cp release/mocra_*.deb prebuilt/source/.build/package
          docker build --build-context build=prebuilt -f deploy/Dockerfile -t "$image" .
          docker run --rm "$image" -V
          docker save "$image" | gzip > "release/mocra-${GITHUB_REF_NAME#v}-image.tar.gz"
      - name: Publish the release
        run: gh release create "$GITHUB_REF_NAME" release/* --verify-tag --notes "See CHANGELOG.md."
