#!/usr/bin/env bash
# `make packages`: build.sh ARCH... packs bin/linux-ARCH as bin/packages/*.deb and *.rpm. $NFPM is the packer.
set -euo pipefail
umask 022
root=$PWD
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

VERSION=$(bin/millrace version | sed -E 's/^millrace ([^+ ]+).*/\1/')
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
# Between releases, the package of a later commit has to count as an upgrade.
RELEASE=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S)
export VERSION SOURCE_DATE_EPOCH RELEASE MAINTAINER=${MAINTAINER:-Millrace maintainers}

mkdir "$stage"/{bin,doc,bash,fish,zsh}
# Only tracked files: secrets may lie beside the examples.
git ls-files -z ':(glob)*.md' LICENSE docs examples/deploy | xargs -0 cp --parents -t "$stage/doc"
cp -r examples/deploy/{package,millrace.service} "$stage"
for program in millrace loadgen; do
	bin/$program man "$stage/man"
	bin/$program completion bash >"$stage/bash/$program"
	bin/$program completion fish >"$stage/fish/$program.fish"
	bin/$program completion zsh >"$stage/zsh/_$program"
done
gzip -9n "$stage"/man/*
chmod -R a+rX "$stage"/*

rm -rf bin/packages
mkdir bin/packages
cd "$stage"
for arch; do
	cp "$root/bin/linux-$arch"/* bin
	for format in deb rpm; do
		ARCH=$arch $NFPM package --config package/nfpm.yaml --packager $format --target "$root/bin/packages"
	done
done
cd "$root/bin/packages"
sha256sum -- *.deb *.rpm >SHA256SUMS
