# The deb and the rpm. The script `build` runs nfpm in a folder with the files that are named here.
name: ashlar
arch: ${ARCH}
version: ${RELEASE}
section: net
priority: optional
maintainer: The Ashlar project
homepage: https://github.com/ashlar/ashlar
license: Apache-2.0
description: |-
  Self-hosted, S3-compatible object store
  Ashlar replicates and deduplicates objects, from one disk to many machines.
umask: 0o022

overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [shadow-utils]

rpm:
  buildhost: localhost

scripts:
  postinstall: systemd/after-install
  preremove: package/before-remove
  postremove: package/after-remove

# No folder with data belongs to the package, so no upgrade or removal can touch one.
contents:
  - {src: ashlar, dst: /usr/bin/ashlar, file_info: {mode: 0755}}
  - {src: systemd/*.service, dst: /usr/lib/systemd/system/}
  - {src: systemd/*.timer, dst: /usr/lib/systemd/system/}
  - {src: systemd/ashlar-mounts, dst: /usr/lib/systemd/system-generators/ashlar-mounts, file_info: {mode: 0755}}
  - {dst: /etc/ashlar, type: dir, file_info: {mode: 0755}}
  - {src: systemd/*.env, dst: /etc/ashlar/, type: config|noreplace, file_info: {mode: 0600}}
  - {src: man/*.1.gz, dst: /usr/share/man/man1/}
  - {src: completions/ashlar.bash, dst: /usr/share/bash-completion/completions/ashlar}
  - {src: completions/ashlar.fish, dst: /usr/share/fish/vendor_completions.d/ashlar.fish}
  - {src: completions/ashlar.zsh, dst: /usr/share/zsh/vendor-completions/_ashlar, packager: deb}
  - {src: completions/ashlar.zsh, dst: /usr/share/zsh/site-functions/_ashlar, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/ashlar/copyright, packager: deb}
  - {src: LICENSE, dst: /usr/share/licenses/ashlar/LICENSE, type: license, packager: rpm}
  - {src: THIRD-PARTY-LICENSES, dst: /usr/share/doc/ashlar/THIRD-PARTY-LICENSES}
