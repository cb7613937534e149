//go:build integration

package containers

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// user has no entry in the container's /etc/passwd.
const user = 10001

// A service has the fields of a compose file that the test's platform understands.
type service struct {
	Hostname    string
	Command     []string
	Volumes     []string // NAME:PATH or NAME:PATH:ro
	Secrets     []string
	Init        bool
	Privileged  bool
	ReadOnly    bool `yaml:"read_only"`
	CPUs        float64
	MemLimit    string                  `yaml:"mem_limit"`
	Healthcheck struct{ Test []string } // CMD and its arguments
}

type container struct {
	*proc.Process // runc, which relays signals and the exit status
	id, ip, log   string
}

type object = map[string]any

// start runs a service's container at a new address, with program as its entry point.
func (p *platform) start(s service, program string) *container {
	p.serial++
	c := &container{id: fmt.Sprint(p.serial, "-", s.Hostname), ip: fmt.Sprint(subnet, 20+p.serial)}
	c.log = p.claim.Log(c.id)
	require.NoError(p.t, p.network.Move(s.Hostname, c.ip))
	p.names.Store(s.Hostname, c.ip)

	bundle := p.path("bundles", c.id)
	p.writeFile(filepath.Join(bundle, "rootfs/etc/resolv.conf"), "nameserver "+gateway+"\n")
	for _, dir := range []string{"bin", "lib", "lib64"} {
		require.NoError(p.t, os.Symlink("usr/"+dir, filepath.Join(bundle, "rootfs", dir)))
	}
	p.writeSpec(bundle, s, program)
	c.Process = p.claim.MustStart(p.t, c.id, harness.Local, p.runc("run", "--bundle", bundle, c.id))
	p.running[s.Hostname] = c
	return c
}

// writeSpec adapts runc's default configuration, which masks /proc and mounts cgroups read-only.
func (p *platform) writeSpec(bundle string, s service, program string) {
	require.NoError(p.t, netns.Tool("", "runc", "spec", "--bundle", bundle))
	path := filepath.Join(bundle, "config.json")
	var spec object
	require.NoError(p.t, json.Unmarshal([]byte(readFile(p.t, path)), &spec))
	spec["hostname"] = s.Hostname
	spec["root"] = object{"path": "rootfs", "readonly": s.ReadOnly}

	args := append([]string{"/replicated"}, s.Command...)
	if s.Init {
		args = append([]string{"tini", "--"}, args...)
	}
	spec["process"] = object{"args": args, "cwd": "/", "env": []string{"PATH=/usr/bin"}, "user": object{"uid": user, "gid": user},
		"capabilities": object{}, "noNewPrivileges": true}

	bind := func(source, destination, mode string) {
		mount := object{"source": source, "destination": destination, "type": "bind", "options": []string{"bind", mode}}
		spec["mounts"] = append(spec["mounts"].([]any), mount)
	}
	bind("/usr", "/usr", "ro") // stands in for the base image
	bind(program, "/replicated", "ro")
	bind(p.meros, "/meros", "ro")
	for _, name := range s.Secrets {
		bind(p.path("volumes/secret", name), "/run/secrets/"+name, "ro")
	}
	for _, volume := range s.Volumes {
		fields := strings.Split(volume+":rw", ":")
		bind(p.mountVolume(fields[0]), fields[1], fields[2])
	}

	var mebibytes int64
	_, err := fmt.Sscanf(strings.ToLower(s.MemLimit), "%dm", &mebibytes)
	require.NoError(p.t, err)
	linux := spec["linux"].(object)
	linux["cgroupsPath"] = filepath.Join("/", p.claim.Name, filepath.Base(bundle))
	linux["resources"].(object)["memory"] = object{"limit": mebibytes << 20}
	linux["resources"].(object)["cpu"] = object{"quota": int(s.CPUs * 100_000), "period": 100_000}
	for _, namespace := range linux["namespaces"].([]any) {
		if namespace := namespace.(object); namespace["type"] == "network" {
			namespace["path"] = p.network.Node(s.Hostname).Path()
		}
	}
	if s.Privileged {
		makePrivileged(spec)
	}
	text, err := json.Marshal(spec)
	require.NoError(p.t, err)
	p.writeFile(path, string(text))
}

// makePrivileged runs a container as root, with what a slave needs to confine its tasks.
func makePrivileged(spec object) {
	capabilities := strings.Fields("CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_KILL CAP_MKNOD CAP_NET_ADMIN CAP_SETGID CAP_SETPCAP CAP_SETUID " +
		"CAP_SYS_ADMIN CAP_SYS_CHROOT CAP_SYS_PTRACE")
	process := spec["process"].(object)
	process["user"] = object{"uid": 0, "gid": 0}
	process["capabilities"] = object{"bounding": capabilities, "effective": capabilities, "permitted": capabilities}
	for _, mount := range spec["mounts"].([]any) {
		if mount := mount.(object); mount["type"] == "cgroup" {
			mount["options"] = []string{"rw"}
		}
	}
}

// mountVolume returns a volume's directory, after applying an fsGroup to it as Kubernetes does.
func (p *platform) mountVolume(name string) string {
	dir := p.path("volumes", name)
	if _, err := os.Stat(dir); err == nil && (name == "join" || name == "backups") { // other containers are using it
		return dir
	}
	const script = `mkdir -p "$0" && chgrp -hR "$1" "$0" && chmod -R ug+rwX "$0" && find "$0" -type d -exec chmod g+s {} +`
	require.NoError(p.t, netns.Tool("", "sh", "-c", script, dir, fmt.Sprint(user)))
	return dir
}

func (p *platform) runc(args ...string) *exec.Cmd {
	return exec.Command("runc", append([]string{"--root", p.path("runc")}, args...)...)
}

func (p *platform) output(args ...string) string {
	p.t.Helper()
	out, err := p.runc(args...).CombinedOutput()
	require.NoError(p.t, err, "runc %v: %s", args, out)
	return string(out)
}

// isHealthy runs a service's health check in its container.
func (p *platform) isHealthy(s service) bool {
	return p.runc(append([]string{"exec", p.running[s.Hostname].id}, s.Healthcheck.Test[1:]...)...).Run() == nil
}

func (p *platform) signal(name, signal string) { p.output("kill", p.running[name].id, signal) }

// awaitExit returns a container's exit status, and withdraws its name.
func (p *platform) awaitExit(name string) int {
	code := harness.ExitCode(p.t, name, p.running[name].Process)
	delete(p.running, name)
	p.names.Delete(name)
	return code
}

func (p *platform) stop(name string) {
	p.signal(name, "TERM")
	require.Zero(p.t, p.awaitExit(name), name)
}
