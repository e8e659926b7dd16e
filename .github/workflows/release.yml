# Builds the archive, the Debian package and the image for a version tag, and publishes them.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    # The archive runs wherever glibc is at least as new as this image's.
    container: swift:6.3-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - name: Build
        run: |
          scripts/bootstrap --package
          make dist package
      - name: Check that the tag names this version
        run: test "$(.build/release/mocra --version)" = "mocra ${GITHUB_REF_NAME#v}"
      - name: Collect the files
        run: |
          mkdir release
          cp .build/dist/mocra-* .build/package/mocra_*.deb release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: release
          if-no-files-found: error

  publish:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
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
