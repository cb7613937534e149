//go:build integration

package command

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const module = "github.com/meros-project/meros"

// onLoopback returns a function that replaces each of a page's addresses with a free one on
// loopback. It fails the test for any other address, so that no command can reach it.
func onLoopback(t *testing.T, addresses ...string) func(string) string {
	free := reservePorts(t, len(addresses))
	pattern := regexp.MustCompile(`[\w.]+:\d+`)
	return func(line string) string {
		return pattern.ReplaceAllStringFunc(line, func(address string) string {
			require.Contains(t, addresses, address, line)
			return free[slices.Index(addresses, address)]
		})
	}
}

// startLine runs a shell line that ends in the exec of a server.
func startLine(t *testing.T, dir, name, line string) *node {
	return launch(&node{t: t, name: name, path: "sh", args: []string{"-c", line}, log: filepath.Join(dir, name+".log")})
}

// TestDocsTutorial runs the shell blocks of docs/tutorial.md, with loopback ports as the machines.
func TestDocsTutorial(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	dir, user := folder(t), newUser(t)
	checkout, err := filepath.Abs(root)
	require.NoError(t, err)
	machines := []string{"10.0.0.1:5050", "10.0.0.2:5050", "10.0.0.3:5050"}
	local := onLoopback(t, machines...)
	program := filepath.Join(dir, "prepare")
	shell(t, "go build -ldflags=-w -o "+program+" ./examples/tutorial")
	// on adapts a line to a machine. The default of -dir is outside the test's directory.
	on := func(machine, line string) string {
		return strings.Replace(local(line), "./prepare", "exec "+program, 1) + " -dir " + filepath.Join(dir, machine[:8])
	}
	var nodes []*node
	var nodeToken, operatorToken string
	var ran []string
	for _, line := range commandsOf(t, "docs/tutorial.md") {
		t.Log(line)
		switch words := strings.Fields(line); {
		case strings.HasPrefix(line, "go mod init "):
			shell(t, "cd "+dir+" && "+line+" && go mod edit -replace "+module+"="+checkout)
		case line == "go get "+module: // examples/node builds a program in such a module
			cache := strings.TrimSpace(shell(t, "go env GOMODCACHE"))
			shell(t, "cd "+dir+" && "+line, "GOPROXY=file://"+cache+"/cache/download", "GONOPROXY=none", "GOSUMDB=off")
		case strings.HasPrefix(line, "./prepare -init "):
			printed := shell(t, on(machines[0], line))
			tokens := regexp.MustCompile(`nodes: +(\S+)\noperator: +(\S+)\n`).FindStringSubmatch(printed)
			require.NotNil(t, tokens, printed)
			nodeToken, operatorToken = tokens[1], tokens[2]
		case words[0] == "./prepare":
			nodes = append(nodes, startLine(t, dir, "first", on(machines[0], line)))
		case words[0] == "JOIN_TOKEN=...":
			for _, machine := range machines[1:] {
				own := on(machine, strings.Replace(line, machines[1], machine, 1))
				nodes = append(nodes, startLine(t, dir, machine, strings.Replace(own, "...", nodeToken, 1)))
			}
		case line == "go install "+module+"/cmd/meros@latest": // TestMain has built this package
			require.Equal(t, "main\n", shell(t, "go list -f {{.Name}} "+strings.TrimSuffix(words[2], "@latest")))
		case line == "meros login TOKEN":
			testenv.Eventually(t, "all machines are prepared", func() bool {
				outputs, _ := filepath.Glob(filepath.Join(dir, "*/slave/slaves/*/frameworks/*/tasks/*/stdout"))
				return len(slices.DeleteFunc(outputs, func(path string) bool {
					text, _ := os.ReadFile(path)
					return string(text) != "prepared\n"
				})) >= len(machines)
			})
			user.must("login", operatorToken)
			ran = append(ran, words[1])
		case line == "meros members":
			testenv.Eventually(t, "each machine is a voting master and a slave", func() bool {
				var rows []server.MemberRow
				user.decode(&rows, "members")
				return len(rows) == 6 && !slices.ContainsFunc(rows, func(m server.MemberRow) bool { return m.Role == "master" && !m.Voter })
			})
			printed := user.must(words[1:]...)
			for _, machine := range machines {
				require.Contains(t, printed, local(machine))
			}
			ran = append(ran, words[1])
		case line == "meros ui": // opens no browser without --open
			require.Regexp(t, `^https://127\.0\.0\.1:\d+/ui/\S+\n$`, user.must(words[1:]...))
			ran = append(ran, words[1])
		default:
			t.Fatalf("nothing is known about this command: %s", line)
		}
	}
	require.Equal(t, []string{"login", "members", "ui"}, ran)

	// The page says that any one machine may now fail. The first is the one that the tokens name.
	nodes[0].kill()
	testenv.Eventually(t, "another machine leads", func() bool { return user.leader() != local(machines[0]) })
}

// TestDocsNodeExample runs the shell blocks of examples/node/README.md, and then kills a node and
// repeats the request, as the page says.
func TestDocsNodeExample(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "curl")
	dir := folder(t)
	apis := []string{"127.0.0.1:8001", "127.0.0.1:8002", "127.0.0.1:8003"}
	masters := []string{"127.0.0.1:5001", "127.0.0.1:5002", "127.0.0.1:5003"}
	local := onLoopback(t, slices.Concat(masters, apis)...)
	paths := strings.NewReplacer("-o node ", "-ldflags=-w -o "+dir+"/node ", "./node ", "exec "+dir+"/node ", "/var/tmp/", dir+"/")
	curl := func(line string) string {
		return shell(t, local(line)+" --silent --show-error --noproxy '*' --max-time 90")
	}
	var nodes []*node
	var variables, request, first string
	for _, line := range commandsOf(t, "examples/node/README.md") {
		t.Log(line)
		switch words := strings.Fields(line); {
		case strings.HasPrefix(line, "go build -o node "):
			shell(t, paths.Replace(line))
		case len(words) == 1 && strings.Contains(line, "="):
			variables += local(line) + "; "
		case strings.HasPrefix(line, "./node -dir /var/tmp/") && strings.HasSuffix(line, " &"):
			command := paths.Replace(local(strings.TrimSuffix(line, " &")))
			nodes = append(nodes, startLine(t, dir, filepath.Base(words[2]), variables+command))
		case words[0] == "curl":
			for _, api := range apis {
				testenv.Eventually(t, api+" listens", func() bool {
					conn, err := net.Dial("tcp", local(api))
					return err == nil && conn.Close() == nil
				})
			}
			require.Contains(t, line, apis[0])
			request, first = line, curl(line)
		default:
			t.Fatalf("nothing is known about this command: %s", line)
		}
	}
	require.Len(t, nodes, 3)
	var result struct {
		Primes int
		Run    string
	}
	require.NoError(t, json.Unmarshal([]byte(first), &result), first)
	require.Equal(t, 78498, result.Primes)
	require.NotEmpty(t, result.Run)
	require.Contains(t, curl("curl http://127.0.0.1:5001/ui/"), "<html")

	// Losing the leading master can pause jobs for 10 s. The example's own test covers that case.
	victim := 0
	if (&cluster{t: t, seeds: local(masters[0])}).leader() == local(masters[0]) {
		victim = 1
	}
	nodes[victim].kill()
	require.Equal(t, first, curl(strings.Replace(request, apis[0], apis[2], 1)))
}

// TestDocsCIExample runs the shell blocks of examples/ci/README.md.
func TestDocsCIExample(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "curl")
	dir := folder(t)
	const master = "127.0.0.1:5050"
	local := onLoopback(t, master, "127.0.0.1:8080")
	program := filepath.Join(dir, "ci")
	env := append(newUser(t).env, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"), "no_proxy=*")

	var printed string
	for _, line := range commandsOf(t, "examples/ci/README.md") {
		t.Log(line)
		switch words := strings.Fields(local(line)); {
		case strings.HasPrefix(line, "go run ./examples/ci "):
			shell(t, "go build -ldflags=-w -o "+program+" "+words[2])
			product := startLine(t, dir, "ci", "TMPDIR="+dir+" exec "+program+" "+strings.Join(words[3:], " "))
			t.Cleanup(func() { // which ends its tasks, too
				product.signal(syscall.SIGTERM)
				require.Zero(t, product.exit())
			})
			(&cluster{t: t, seeds: local(master)}).leader()
		case words[0] == "export":
			env = append(env, words[1])
		case words[0] == "meros":
			printed = shell(t, local(line), env...)
		case words[0] == "curl":
			require.Equal(t, "first\n", shell(t, local(line), env...))
		default:
			t.Fatalf("nothing is known about this command: %s", line)
		}
	}
	require.Contains(t, printed, "passed")
}
