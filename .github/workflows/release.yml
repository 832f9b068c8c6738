# Builds all files of a release from one tag. It publishes only to the targets that the repository variable PUBLISH
# lists. See "Releases" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/full.yml

  build:
    runs-on: ${{ matrix.part == 'image-arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 20
    strategy:
      matrix:
        part: [npm, python, chart, site, image-amd64, image-arm64]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 24 }
      - if: matrix.part == 'npm' || matrix.part == 'site'
        run: npm ci
      - run: npm run release -- "$GITHUB_REF_NAME" ${{ matrix.part }}
        env:
          SITE_BASE: ${{ vars.SITE_BASE || format('/{0}/', github.event.repository.name) }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.part }}
          path: dist/release
          if-no-files-found: error

  # Each target has its own job, so that a failed one can run again alone.
  publish:
    if: vars.PUBLISH != ''
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(vars.PUBLISH) }}
    environment: ${{ matrix.target }}
    permissions:
      id-token: write
      packages: write
      pages: write
    steps:
      - uses: actions/download-artifact@v5

      - if: matrix.target == 'npm'
        uses: actions/setup-node@v5
        with: { node-version: 24, registry-url: "https://registry.npmjs.org" }
      - if: matrix.target == 'npm'
        run: for file in ./npm/*.tgz; do npm publish --access public "$file"; done

      - if: matrix.target == 'pypi'
        uses: pypa/gh-action-pypi-publish@release/v1
        with: { packages-dir: python }

      - if: matrix.target == 'ghcr'
        env:
          TOKEN: ${{ github.token }}
        run: |
          registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}
          image=skep:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for architecture in amd64 arm64; do
            docker load --input image-"$architecture"/*.tar
            docker tag "$image-$architecture" "$registry/$image-$architecture"
            docker push "$registry/$image-$architecture"
          done
          docker buildx imagetools create --tag "$registry/$image" "$registry/$image"-{amd64,arm64}
          helm push chart/chart/*.tgz "oci://$registry/charts"

      - if: matrix.target == 'github-pages'
        run: mkdir _site && tar -xzf site/*.tar.gz -C _site
      - if: matrix.target == 'github-pages'
        uses: actions/upload-pages-artifact@v4
      - if: matrix.target == 'github-pages'
        uses: actions/deploy-pages@v4
