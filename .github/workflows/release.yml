# Builds and publishes a release when the repository's owner pushes a tag such as v0.11.0.
# docs/internals/releasing.md lists the variables and the secret that it reads.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-[a-z]*"]

permissions: {}

env:
  IMAGE_PREFIX: ${{ vars.IMAGE_PREFIX }}

defaults:
  run:
    shell: bash

jobs:
  check:
    if: github.actor == (vars.RELEASE_OWNER || github.repository_owner)
    permissions:
      contents: read
    uses: ./.github/workflows/check.yml

  round:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    # A cache is found only with the image, the folders and the compression of search.yml, which saves it.
    container:
      image: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Install zstd
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends zstd
      - uses: actions/cache/restore@v6
        with:
          path: |
            ~/.cache/ashlar-checks
            ~/.cache/go-build/fuzz
          key: search-
          restore-keys: search-
      - name: Check that the search has completed a round
        run: |
          git config --global --add safe.directory "$PWD"
          ASHLAR_CHECKS_CACHE=~/.cache/ashlar-checks go run ./integration/checks round

  build:
    needs: [check, round]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    # The image ashlar-minio takes its programs from Debian's packages, and buildah needs to mount.
    container:
      image: golang:1.27-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check the tag and the settings
        run: |
          number=$(sed -n 's/^const Number = "\(.*\)"$/\1/p' internal/cluster/release/release.go)
          if [[ ! $GITHUB_REF_NAME =~ ^"v$number"(-[a-z][a-z0-9.]*)?$ ]]; then
            echo "::error::the tag $GITHUB_REF_NAME must be v$number, as in internal/cluster/release/release.go, or a pre-release such as v$number-rc.1"
            exit 1
          fi
          if [[ ! $IMAGE_PREFIX =~ ^[a-z0-9.:-]+(/[a-z0-9._-]+)+$ ]]; then
            echo "::error::the repository variable IMAGE_PREFIX must be HOST/NAMESPACE in lower case, not \"$IMAGE_PREFIX\""
            exit 1
          fi
      - name: Build
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends binutils buildah crun zip
          git config --global --add safe.directory "$PWD"
          make dist VERSION="$GITHUB_REF_NAME" IMAGE_PREFIX="$IMAGE_PREFIX" DEBIAN_SOURCES=yes
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist
          if-no-files-found: error
          retention-days: 7

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
      - name: Check the files and assemble the images
        run: |
          version=${GITHUB_REF_NAME#v}
          sha256sum --check --strict SHA256SUMS
          ls "ashlar-minio_${version}_debian-sources.tar.gz" "ashlar-minio_${version}_mc-source.tar.gz"
          for name in ashlar ashlar-minio; do
            buildah manifest create "$name-list"
            for arch in amd64 arm64; do
              buildah manifest add "$name-list" "docker-archive:$PWD/${name}_${version}_image_$arch.tar"
            done
          done
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          echo "${REGISTRY_PASSWORD:?set this repository secret}" |
            buildah login --username "$REGISTRY_USER" --password-stdin "${IMAGE_PREFIX%%/*}"
      # The release comes first, because it has the source code that must accompany the images.
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 ||
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes --prerelease="$PRERELEASE"
          gh release upload "$GITHUB_REF_NAME" --clobber ./*
          gh release edit "$GITHUB_REF_NAME" --draft=false
      - name: Publish the images
        run: |
          tags=("${GITHUB_REF_NAME#v}")
          [[ $GITHUB_REF_NAME == *-* ]] || tags+=(latest)
          for tag in "${tags[@]}"; do
            for name in ashlar ashlar-minio; do
              buildah manifest push --all --format v2s2 "$name-list" "docker://$IMAGE_PREFIX/$name:$tag"
            done
          done
