# The deb and rpm packages. .ci/dist sets the variables and stages the files.
name: ace-toolkit
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The ace-toolkit project
license: Apache-2.0
description: |-
  Post-quantum agent identities and private messages
  One static binary with an endpoint and a relay for the ACE protocol v1.
recommends:
  - ca-certificates
rpm:
  buildhost: localhost # the default, this machine's name, is not reproducible
contents:
  - { src: ace, dst: /usr/bin/ace }
  - { src: man/, dst: /usr/share/man }
  - { src: README.md, dst: /usr/share/doc/ace-toolkit/README.md }
  - { src: LICENSE, dst: /usr/share/doc/ace-toolkit/copyright, packager: deb }
  - { src: LICENSE, dst: /usr/share/licenses/ace-toolkit/LICENSE, packager: rpm, type: license }
  - { src: completions/ace.bash, dst: /usr/share/bash-completion/completions/ace }
  - { src: completions/ace.fish, dst: /usr/share/fish/vendor_completions.d/ace.fish }
  - { src: completions/_ace, dst: /usr/share/zsh/vendor-completions/_ace, packager: deb }
  - { src: completions/_ace, dst: /usr/share/zsh/site-functions/_ace, packager: rpm }
