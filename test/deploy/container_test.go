//go:build deploy

package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"testing"

	"go.yaml.in/yaml/v4"
)

// service is what matters here of one in a Compose file.
type service struct {
	Build       struct{ Context, Dockerfile string }
	Environment map[string]string
	Healthcheck struct{ Test []string }
}

type image struct {
	Architecture string
	Config       struct {
		User                 string
		Env, Entrypoint, Cmd []string
	}
	root string
}

func buildImage(t *testing.T, s service, arch string) (img image) {
	dir := t.TempDir()
	sh(t, `cd $1; buildah="buildah --root $4/root --runroot $4/run --storage-driver vfs"
		$buildah build --isolation chroot --platform linux/$3 --file $PWD/$2 --tag millrace .
		$buildah inspect --type image --format '{{.Config}}' millrace >$4/image.json
		cp -a $($buildah mount $($buildah from --pull-never --arch $3 millrace)) $4/rootfs
		cmp linux-$3/millrace $4/rootfs/millrace`, examples+s.Build.Context, s.Build.Dockerfile, arch, dir)
	must(0, json.Unmarshal([]byte(read(dir+"/image.json")), &img))
	if img.root = dir + "/rootfs"; img.Architecture != arch {
		t.Errorf("the image for %s says %s", arch, img.Architecture)
	}
	return img
}

// bundle is the container as Docker would hand it to runc: read-only, without capabilities, with the profile.
func bundle(t *testing.T, s service, img image, engine string, noNewPrivileges bool) (dir string) {
	type object = map[string]any
	dir = t.TempDir()
	sh(t, "cp -a $1/data $2", img.root, dir)
	env := append(img.Config.Env, "KAFKA_IO="+engine)
	for name, value := range s.Environment {
		env = append(env, name+"="+value)
	}
	var uid, gid int
	must(fmt.Sscanf(img.Config.User, "%d:%d", &uid, &gid))
	write(dir+"/config.json", string(must(json.Marshal(object{
		"ociVersion": "1.0.2",
		"root":       object{"path": img.root, "readonly": true},
		"process": object{"args": append(img.Config.Entrypoint, img.Config.Cmd...), "env": env, "cwd": "/",
			"user": object{"uid": uid, "gid": gid}, "capabilities": object{}, "noNewPrivileges": noNewPrivileges},
		"mounts": []object{
			{"destination": "/proc", "type": "proc", "source": "proc"},
			{"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
			{"destination": "/data", "source": dir + "/data", "options": []string{"bind"}},
		},
		"linux": object{"namespaces": []object{{"type": "pid"}, {"type": "mount"}},
			"seccomp": json.RawMessage(read(examples + "seccomp.json"))},
	}))))
	return dir
}

func TestQuickstart(t *testing.T) {
	var compose struct{ Services map[string]service }
	must(0, yaml.Unmarshal([]byte(read(examples+"quickstart.yaml")), &compose))
	s, images := compose.Services["millrace"], map[string]image{}
	for arch := range machines {
		images[arch] = buildImage(t, s, arch)
	}
	for _, engine := range []string{"uring", "epoll"} {
		t.Run(engine, func(t *testing.T) {
			// Without no-new-privileges, as by a plain docker run, runc does more of its work under the profile.
			dir := bundle(t, s, images[runtime.GOARCH], engine, engine == "epoll")
			id := fmt.Sprint("millrace-test-", os.Getpid())
			t.Cleanup(func() { sh(t, "runc delete --force $1", id) })
			p := start(t, "runc", "run", "--bundle", dir, "--pid-file", dir+"/pid", id)
			matches(t, ready(t, p), "io "+engine)
			matches(t, read("/proc/"+read(dir+"/pid")+"/status"), `^Seccomp:\s2`, `^CapEff:\s0+$`, `^Uid:\s65532`)
			roundTrip(t)
			sh(t, "loadgen produce --topic many --create --partitions 300 --warmup 0s --duration 2s") // synced at once
			sh(t, `runc exec "$@"`, append([]string{id}, s.Healthcheck.Test[1:]...)...)
			matches(t, sh(t, "millrace top"), "^brokers 1")
		})
	}
}
