//go:build deploy

package deploy

import (
	"strings"
	"testing"
)

func TestPackages(t *testing.T) {
	sh(t, "cd bin/packages; sha256sum --check SHA256SUMS")
	for arch, machine := range machines {
		t.Run(arch, func(t *testing.T) {
			deb, rpm, dir := "bin/packages/*_"+arch+".deb", "bin/packages/*."+machine+".rpm", t.TempDir()
			matches(t, sh(t, "dpkg-deb --info $1 control conffiles postinst prerm", deb),
				"^Architecture: "+arch, "^/etc/millrace/millrace.properties", "sysusers", "disable --now")
			matches(t, sh(t, "rpm -qp --scripts --qf '%{ARCH}\n[%{FILEFLAGS:fflags} %{FILENAMES}\n]' $1", rpm),
				"^"+machine, "^cn /etc/millrace/millrace.properties", "sysusers", "disable --now")
			for _, files := range []string{sh(t, "dpkg-deb --contents $1", deb), sh(t, "rpm -qplv $1", rpm)} {
				matches(t, files, "^-rwxr-xr-x .*root.*/usr/bin/millrace$", "^-rwxr-xr-x .*/usr/bin/loadgen$",
					"^drwxr-x--- .*/etc/millrace/?$", "^-rw-r--r-- .*/system/millrace.service$", "/LICENSE$",
					"/man1/millrace-serve.1.gz$", "/man1/loadgen-e2e.1.gz$", "/completions/millrace$", "/_millrace$")
			}
			sh(t, "dpkg-deb --extract $1 $2; systemd-sysusers --root $2; grep ^millrace: $2/etc/passwd", deb, dir)
			sh(t, "rpm2archive - <$1 | tar xzO --wildcards '*usr/bin/millrace' | cmp - $2/usr/bin/millrace", rpm, dir)
			if out := sh(t, "zcat $1/usr/share/man/man1/* | groff -man -Tutf8 -ww -z", dir); out != "" {
				t.Errorf("manual pages: %s", out)
			}

			// The unit's command with the package's settings. The emulator refuses a program of another machine.
			args := strings.Fields(strings.ReplaceAll(" "+unitValues("ExecStart")[0], " /", " "+dir+"/"))
			ready(t, start(t, "qemu-"+machine, args...))
			roundTrip(t)
		})
	}
}
