name: release
on:
  push: { tags: ["v[0-9]+.[0-9]+.[0-9]+"] }
permissions:
  contents: read
jobs:
  build:
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, platform: amd64 }
          - { runner: ubuntu-24.04-arm, platform: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/setup kernel
      # The release includes the source of glibc, and the mirror has only that of the latest version.
      - run: sudo apt-get update && sudo apt-get install --yes libc6 libc6-dev
      - run: .ci/release
        env:
          RELEASE_TAG: ${{ github.ref_name }}
      - uses: actions/upload-artifact@v6
        with:
          name: chaos-${{ matrix.platform }}
          # Both jobs pack the same source, and one of them publishes it.
          path: ${{ matrix.platform == 'amd64' && 'target/archives/*' || 'target/archives/chaos-linux-*' }}
          if-no-files-found: error
      # The image has the files of the archive, with their licences, and nothing else.
      - name: image
        env:
          TOKEN: ${{ github.token }}
          PLATFORM: ${{ matrix.platform }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-$PLATFORM
          root=$RUNNER_TEMP/image
          install -d -m 1777 "$root/campaign" "$root/tmp"
          tar --extract --file "target/archives/chaos-linux-$(uname -m).tar.gz" --directory "$root"
          tar --create --owner=0 --group=0 --directory "$root" . |
            docker import --change 'ENTRYPOINT ["/bin/chaos"]' - "$image"
          docker run --rm "$image" --version
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker push "$image"
  release:
    needs: build
    permissions:
      contents: write
      packages: write
    runs-on: ubuntu-24.04
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          path: dist
          merge-multiple: true
      - name: image for both platforms
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          version=${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker buildx imagetools create --tag "$image:$version" --tag "$image:latest" \
            "$image:$version-amd64" "$image:$version-arm64"
      - name: release
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/*
      # `uses: OWNER/chaos@v1` means the newest release 1.x.
      - name: move the tag of the action
        run: git push --force origin "HEAD:refs/tags/${GITHUB_REF_NAME%%.*}"
