# Runs .ci/search every night. Each run continues where the last one stopped.
name: search

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

# Two runs at once would begin the same jobs.
concurrency:
  group: search

jobs:
  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The same as in check.yml.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --volume /dev:/dev
    env:
      # The default of ASHLAR_CHECKS_CACHE, and the fuzz corpus.
      KEPT_FOLDERS: |
        ~/.cache/ashlar-checks
        ~/.cache/go-build/fuzz
    steps:
      - uses: actions/checkout@v7
        with:
          # Tests build the released commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # .ci/tools would install it too late: a cache that was saved with zstd is not found without it.
      - name: Install zstd
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends zstd
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache/restore@v6
        id: restore
        with:
          path: ${{ env.KEPT_FOLDERS }}
          # A cache cannot be overwritten, so each run restores the newest and saves its own.
          key: search-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: search-
      - name: Search
        # Leaves time for the steps below if the search hangs.
        timeout-minutes: 340
        run: |
          git config --global --add safe.directory "$PWD"
          .ci/search 300
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: failures-${{ github.run_attempt }}
          path: |
            bin/checks/search/logs
            **/testdata/fuzz
      - uses: actions/cache/save@v6
        if: always() && steps.restore.outcome == 'success'
        with:
          path: ${{ env.KEPT_FOLDERS }}
          key: ${{ steps.restore.outputs.cache-primary-key }}
