package command

import (
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/assert/yaml"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// deployed is the text of a file below deploy.
func deployed(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "deploy", path))
	require.NoError(t, err)
	return string(text)
}

// parses fails for a command line, without the word meros, that the program would refuse: an unknown command or flag, a value of the wrong type.
func parses(args []string) error {
	cmd, rest, err := cli.RootFor(args).Find(args)
	if err != nil {
		return err
	}
	if cmd.Parent() == nil {
		return fmt.Errorf("%q is no command", args)
	}
	cmd.InitDefaultHelpFlag()
	return cmd.ParseFlags(rest)
}

func TestEveryCommandInTheDocumentationParses(t *testing.T) {
	t.Parallel()
	pages := slices.DeleteFunc(manualPages(t), func(page string) bool { return filepath.Base(page) == "commands.md" }) // generated
	found := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		joined := strings.ReplaceAll(string(text), "\\\n", " ")
		for _, m := range regexp.MustCompile("(?m)(?:`|^\\s*|\\bexec [a-z]+-[0-9] )(meros [a-z-]+[^`\\n]*)").FindAllStringSubmatch(joined, -1) {
			line, _, _ := strings.Cut(m[1], "  #")
			if !regexp.MustCompile(`^meros [a-z][a-z-]*( -|$| [A-Za-z0-9-]+ -)`).MatchString(line) {
				continue // a sentence
			}
			found++
			assert.NoError(t, parses(splitWords(t, line)[1:]), "%s: %s", page, line)
		}
	}
	require.Greater(t, found, 10)
	require.Error(t, parses([]string{"master", "--no-such-flag"}))
	require.Error(t, parses([]string{"run", "--failover-timeout", "soon"}))
	require.Error(t, parses([]string{"nothing"}))
}

// plainWords matches a line in which only spaces mean something to a shell.
var plainWords = regexp.MustCompile(`^\w[\w ./:=,@%+-]*$`)

// splitWords splits a line as a shell does; nothing in it is carried out.
func splitWords(t *testing.T, line string) []string {
	t.Helper()
	if plainWords.MatchString(line) { // saves a process for most lines of the manual
		return strings.Fields(line)
	}

	quoted := regexp.MustCompile(`[$;&|<>]`).ReplaceAllString(line, "_")
	out, err := exec.Command("sh", "-c", `set -f; set -- `+quoted+`; printf '%s\0' "$@"`).Output()
	require.NoError(t, err, line)
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

// directives are those that units may have, with what their values look like.
var directives = map[string]map[string]string{
	"Unit":    {"Description": `.+`, "After": `[a-z. -]+`, "Wants": `[a-z. -]+`, "StartLimitIntervalSec": `0`},
	"Install": {"WantedBy": `multi-user\.target`},
	"Service": {
		"EnvironmentFile": `/etc/meros/(master|slave)\.env`, "LoadCredential": `[a-z.]+:/etc/meros/[a-z.]+`, "ExecStart": `/usr/local/bin/meros .+`,
		"User": `meros-master`, "ProtectSystem": `strict`, "PrivateTmp": `yes`, "NoNewPrivileges": `yes`, "RestrictSUIDSGID": `yes`,
		"StateDirectory": `meros-(master|slave)`, "StateDirectoryMode": `07[0-7][0-7]`, "PrivateDevices": `yes`, "ProtectHome": `yes`,
		"LimitNOFILE": `\d+`, "Restart": `always`, "RestartSec": `\d+`, "KillMode": `process`, "OOMPolicy": `continue`, "TasksMax": `infinity`,
	},
}

// unit parses a unit file strictly: values by directive.
func unit(text string) (map[string][]string, error) {
	values, section := map[string][]string{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		switch name, value, isValue := strings.Cut(line, "="); {
		case line == "" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
			if directives[section] == nil {
				return nil, fmt.Errorf("section %q is not known", line)
			}
		case !isValue || directives[section][name] == "":
			return nil, fmt.Errorf("%q is not known in section %q", line, section)
		case !regexp.MustCompile("^(?:" + directives[section][name] + ")$").MatchString(value):
			return nil, fmt.Errorf("%q: want a value like %s", line, directives[section][name])
		default:
			values[name] = append(values[name], value)
		}
	}
	return values, nil
}

// exec are the words of a unit's command, with its variables and specifiers filled in.
func execOf(t *testing.T, values map[string][]string, fill *strings.Replacer) []string {
	t.Helper()
	require.Len(t, values["ExecStart"], 1)
	args := strings.Fields(fill.Replace(values["ExecStart"][0]))
	for _, a := range args {
		require.NotRegexp(t, `[%$]`, a, "nothing stands for this")
	}
	return args
}

func TestTheServicesAreSound(t *testing.T) {
	t.Parallel()
	for path, role := range map[string]string{"meros-master": "master", "meros-slave": "slave", "outside-ca/meros-master": "master", "outside-ca/meros-slave": "slave"} {
		text := deployed(t, "systemd/"+path+".service")
		values, err := unit(text)
		require.NoError(t, err)
		args := execOf(t, values, strings.NewReplacer("%S", "/var/lib", "${CREDENTIALS_DIRECTORY}", "/run/credentials", "${MEROS_LISTEN}", "10.0.0.1:5050",
			"${MEROS_MASTERS}", "10.0.0.1:5050", "$MEROS_CLUSTER", "--new-member --token file:///token"))
		require.Equal(t, role, args[1])
		require.NoError(t, parses(args[1:]))
		require.Contains(t, args, "/var/lib/"+values["StateDirectory"][0], "the work directory survives")
		for _, c := range values["LoadCredential"] {
			name, _, _ := strings.Cut(c, ":")
			if name == "token" && strings.HasPrefix(path, "outside-ca") { // for masters that join
				require.Contains(t, deployed(t, "install"), "/run/credentials/meros-"+role+".service/"+name)
				continue
			}
			require.Contains(t, text, "${CREDENTIALS_DIRECTORY}/"+name, "%d is not known to systemd before 251")
		}
		require.Equal(t, []string{"0"}, values["StartLimitIntervalSec"], "it is tried again for as long as it fails")
		if role == "slave" { // see slave.Supervise
			require.Equal(t, []string{"process"}, values["KillMode"], "tasks outlive their slave")
			require.Contains(t, deployed(t, "systemd/meros-tasks.service"), "\nDelegate=yes\n")
			require.Contains(t, values["Wants"][0], "meros-tasks.service")
		}
		analyze, err := exec.LookPath("systemd-analyze")
		if err != nil {
			t.Log("systemd-analyze is not here: the units were read by this test alone")
			continue
		}
		copied := filepath.Join(t.TempDir(), "meros-"+role+".service")
		require.NoError(t, os.WriteFile(copied, []byte(strings.Replace(text, "/usr/local/bin/meros", binary, 1)), 0o600))
		out, err := exec.Command(analyze, "verify", copied).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.NotContains(t, string(out), "meros-", "it has a remark")
	}
	for _, wrong := range []string{"[Nothing]\n", "[Service]\nExecStrat=/usr/local/bin/meros x\n", "[Service]\nKillMode=all\n", "[Service]\nwords\n", "Restart=always\n"} {
		_, err := unit(wrong)
		require.Error(t, err, wrong)
	}
}

// installed runs deploy/install for a machine that is a folder, and returns its environment file.
func installed(t *testing.T, machine string, args ...string) string {
	t.Helper()
	kit := t.TempDir()
	for _, name := range []string{"meros", "ca.pem", "10.0.0.4.pem", "10.0.0.4.key"} {
		require.NoError(t, os.WriteFile(filepath.Join(kit, name), nil, 0o600))
	}
	shell(t, "deploy/install "+kit+" "+strings.Join(args, " "), "DESTDIR="+machine)
	text, err := os.ReadFile(filepath.Join(machine, "etc/meros", args[0]+".env"))
	require.NoError(t, err)
	return string(text)
}

func TestAMachineIsInstalledForANewClusterOrForOneThatRuns(t *testing.T) {
	t.Parallel()
	machine := t.TempDir()
	require.Equal(t, "MEROS_LISTEN=10.0.0.4:5050\nMEROS_CLUSTER=--masters 10.0.0.4:5050,10.0.0.5:5050\n", installed(t, machine, "master", "10.0.0.4", "10.0.0.4,10.0.0.5"))
	require.Equal(t, "MEROS_LISTEN=10.0.0.4:5050\nMEROS_CLUSTER=--new-member --token file:///run/credentials/meros-master.service/token\n",
		installed(t, machine, "master", "10.0.0.4", "--token", "12-34@10.0.0.1:5050"))
	token := filepath.Join(machine, "etc/meros/token")
	text, err := os.ReadFile(token)
	require.NoError(t, err)
	require.Equal(t, "12-34@10.0.0.1:5050\n", string(text))
	info, err := os.Stat(token)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm(), "a token is nobody else's")
	require.Equal(t, "MEROS_LISTEN=10.0.0.4:5051\nMEROS_MASTERS=10.0.0.1:5050\nMEROS_DISCOVERY=auto\n", installed(t, machine, "slave", "10.0.0.4", "10.0.0.1"))
	for _, wrong := range []string{"", "kit master 10.0.0.4", "kit init 10.0.0.4 x", "kit slave 10.0.0.4 --token x", "kit other 10.0.0.4 10.0.0.1", "kit master 10.0.0.4 10.0.0.1 x",
		"kit master 10.0.0.4 10.0.0.1:5050", "kit slave 10.0.0.4 10.0.0.1,10.0.0.2:5050", "kit master 10.0.0.4 --masters"} {
		cmd := exec.Command("sh", "-c", "DESTDIR="+machine+" ../../../deploy/install "+wrong)
		require.Error(t, cmd.Run(), wrong)
		require.Equal(t, 2, cmd.ProcessState.ExitCode(), wrong)
	}
	require.Contains(t, deployed(t, "install"), "\nsystemctl restart ", "a service that runs takes the new files, too")
}

func TestAnAuthorityIsNotReplacedWhenItsKeyIsElsewhere(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "openssl")
	dir := t.TempDir()
	certs := func(name string) (string, error) {
		out, err := exec.Command("../../../deploy/certs", dir, "master", name).CombinedOutput()
		return string(out), err
	}
	out, err := certs("10.0.0.1")
	require.NoError(t, err, out)
	before, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	require.NoError(t, err)
	key, away := filepath.Join(dir, "ca.key"), filepath.Join(t.TempDir(), "ca.key")
	require.NoError(t, os.Rename(key, away))
	out, err = certs("10.0.0.2")
	require.Error(t, err)
	require.Contains(t, out, "ca.pem without its ca.key")
	require.NoFileExists(t, key)
	require.NoError(t, os.Rename(away, key))
	out, err = certs("10.0.0.2")
	require.NoError(t, err, out)
	after, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	require.NoError(t, err)
	require.Equal(t, before, after)
}

func TestACertificateSaysWhatItIsGoodFor(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "openssl")
	dir := t.TempDir()
	out, err := exec.Command("../../../deploy/certs", dir, "framework,slave", "chronos@10.0.0.7", "10.0.0.8").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for name, common := range map[string]string{"chronos@10.0.0.7": "chronos", "10.0.0.8": "10.0.0.8"} {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"))
		require.NoError(t, err)
		require.Equal(t, common, pair.Leaf.Subject.CommonName)
		require.Equal(t, []string{"framework.meros", "slave.meros"}, pair.Leaf.DNSNames)
		require.Len(t, pair.Leaf.IPAddresses, 1)
	}
	for _, wrong := range []string{"10.0.0.7", "master,boss", ""} {
		out, err = exec.Command("../../../deploy/certs", dir, wrong, "10.0.0.9").CombinedOutput()
		require.Error(t, err, "%q", wrong)
		require.Contains(t, string(out), "usage: ")
	}
}

func TestTheComposeFileIsSound(t *testing.T) {
	t.Parallel()
	type service struct {
		Build    struct{ Context, Dockerfile string }
		Hostname string
		Restart  string
		Command  string
		Volumes  []string
	}
	var file struct {
		Node     service `yaml:"x-node"`
		Services map[string]service
		Volumes  map[string]any
	}
	text := deployed(t, "compose.yaml")
	require.NoError(t, yaml.Unmarshal([]byte(text), &file))
	var raw map[string]any
	require.NoError(t, yaml.Unmarshal([]byte(text), &raw))
	require.ElementsMatch(t, []string{"x-node", "services", "volumes"}, keys(raw))
	require.Len(t, file.Services, 6)
	known := append(slices.Collect(func(yield func(string) bool) {
		for n := range file.Services {
			if !yield(n) {
				return
			}
		}
	}), "meros")
	for name, s := range file.Services {
		for key := range raw["services"].(map[string]any)[name].(map[string]any) {
			require.Contains(t, []string{"build", "image", "pull_policy", "hostname", "restart", "command", "volumes"}, key)
		}
		if name == "master-1" {
			require.FileExists(t, filepath.Join(root, "deploy", s.Build.Context, s.Build.Dockerfile))
		} else {
			require.Zero(t, s.Build, "the image is built once")
		}
		require.Equal(t, name, s.Hostname)
		args := strings.Fields(s.Command)
		require.Equal(t, strings.TrimRight(name, "-123"), args[0])
		require.NoError(t, parses(args), name)
		require.Contains(t, s.Command, "--listen "+name+":")
		require.Contains(t, s.Command, "--insecure", "plain text is said plainly")
		for _, host := range regexp.MustCompile(`([a-z0-9-]+):505\d`).FindAllStringSubmatch(s.Command, -1) {
			require.Contains(t, known, host[1], name)
		}
		volume, _, _ := strings.Cut(s.Volumes[0], ":")
		require.Contains(t, file.Volumes, volume)
		require.Contains(t, s.Command, "--work-dir /data/")
	}
	docker := deployed(t, "Dockerfile")
	require.Contains(t, docker, "go build -o /meros ./cmd/meros")
	require.Contains(t, docker, `ENTRYPOINT ["meros"]`)
	require.Contains(t, docker, "COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/", "https:// URIs and registries are trusted by it")
}

func keys(m map[string]any) []string {
	var all []string
	for k := range m {
		all = append(all, k)
	}
	return all
}

func TestTheUserDataIsSound(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"master", "slave"} {
		text := deployed(t, "cloud-init/"+role+".yaml")
		require.True(t, strings.HasPrefix(text, "#cloud-config\n"), "without this line nothing of it is done")
		var raw map[string]any
		require.NoError(t, yaml.Unmarshal([]byte(text), &raw))
		require.ElementsMatch(t, []string{"write_files", "runcmd"}, keys(raw))
		files := map[string]string{}
		for _, f := range raw["write_files"].([]any) {
			file := f.(map[string]any)
			for key := range file {
				require.Contains(t, []string{"path", "content", "permissions"}, key)
			}
			path := file["path"].(string)
			require.True(t, filepath.IsAbs(path), path)
			files[path] = file["content"].(string)
			if strings.HasSuffix(path, ".token") {
				require.Equal(t, "0600", file["permissions"], "a secret is for root alone")
			}
		}
		require.Equal(t, deployed(t, "systemd/meros-"+role+".service"), files["/etc/systemd/system/meros-"+role+".service"], "one service, written once")
		if role == "slave" {
			require.Equal(t, deployed(t, "systemd/meros-tasks.service"), files["/etc/systemd/system/meros-tasks.service"])
		}
		values, err := unit(files["/etc/systemd/system/meros-"+role+".service"])
		require.NoError(t, err)
		script := ""
		for _, c := range raw["runcmd"].([]any) {
			script += c.(string) + "\n"
		}
		out, err := exec.Command("sh", "-n", "-c", script).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, script, "> "+values["EnvironmentFile"][0]+"\n")
		for _, path := range regexp.MustCompile(`/etc/meros/[a-z]+\.token`).FindAllString(files["/etc/systemd/system/meros-"+role+".service"], -1) {
			require.Contains(t, files, path)
		}
		require.Contains(t, script, "| sha256sum -c - || exit 1\n")
		require.Contains(t, script, "systemctl enable --now meros-"+role+"\n")
	}
}

func TestTheVagrantfileIsSound(t *testing.T) {
	t.Parallel()
	text := deployed(t, "Vagrantfile")
	if ruby, err := exec.LookPath("ruby"); err == nil {
		out, err := exec.Command(ruby, "-c", filepath.Join(root, "deploy/Vagrantfile")).CombinedOutput()
		require.NoError(t, err, "%s", out)
	} else {
		t.Log("ruby is not here: the Vagrantfile was read by this test alone")
	}
	opened, closed := 0, 0
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if regexp.MustCompile(`\bdo( \|[a-z, ]+\|)?$`).MatchString(line) {
			opened++
		}
		if line == "end" {
			closed++
		}
		for _, pair := range []string{"()", "[]", "{}"} {
			require.Equal(t, strings.Count(line, pair[:1]), strings.Count(line, pair[1:]), line)
		}
		require.Zero(t, strings.Count(line, `"`)%2, line)
	}
	require.Equal(t, 4, opened)
	require.Equal(t, opened, closed)
	quickstart, err := os.ReadFile(filepath.Join(root, "docs/quickstart.md"))
	require.NoError(t, err)
	addresses := regexp.MustCompile(`192\.168\.56\.\d+`).FindAllString(text, -1)
	require.Len(t, addresses, 6)
	for _, a := range addresses {
		require.Contains(t, string(quickstart), a, "the page names the same addresses")
	}
	require.Contains(t, text, `"deploy/vagrant-init #{address} `)
	require.Contains(t, text, `sed -n 's/.* #{role} ADDRESS //p' kit/commands`)
	require.Contains(t, text, `config.vm.synced_folder "..", "/meros"`)
}
