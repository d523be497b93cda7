# Read by build.sh, in a directory where it has put the files together.
name: millrace
arch: ${ARCH}
version: ${VERSION}
release: ${RELEASE}
section: net
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |-
  Log engine that speaks Kafka's protocol
  A broker with its admin commands and console in one static program,
  and the load generator loadgen.
depends: [systemd]
rpm: {buildhost: localhost}
scripts:
  postinstall: package/postinstall.sh
  preremove: package/preremove.sh
contents:
  - {src: bin/*, dst: /usr/bin/, file_info: {mode: 0755}}
  - {src: millrace.service, dst: /usr/lib/systemd/system/millrace.service}
  - {src: package/sysusers.conf, dst: /usr/lib/sysusers.d/millrace.conf}
  - {dst: /etc/millrace, type: dir, file_info: {mode: 0750}}
  - {src: package/millrace.properties, dst: /etc/millrace/millrace.properties, type: config|noreplace}
  - {src: man/*, dst: /usr/share/man/man1/}
  - {src: bash/*, dst: /usr/share/bash-completion/completions/}
  - {src: fish/*, dst: /usr/share/fish/vendor_completions.d/}
  - {src: zsh/*, dst: /usr/share/zsh/vendor-completions/, packager: deb}
  - {src: zsh/*, dst: /usr/share/zsh/site-functions/, packager: rpm}
  - {src: doc, dst: /usr/share/doc/millrace, type: tree}
