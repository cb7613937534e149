package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-rod/rod/lib/proto"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// sequence returns what seq prints.
func sequence(first, last int) string {
	var text strings.Builder
	for n := first; n <= last; n++ {
		fmt.Fprintln(&text, n)
	}
	return text.String()
}

// newWindow opens another visible page, which shares the tab's connections.
func (p *tab) newWindow() *tab {
	page, err := p.page.Browser().Page(proto.TargetCreateTarget{NewWindow: true})
	require.NoError(p.t, err)
	return &tab{t: p.t, page: page.Timeout(testenv.Timeout)}
}

// A task's output and files are shown as they are.
func TestOutput(t *testing.T) {
	testenv.Programs(t, "chromium")
	w := startWorld(t, func(cfg *meros.Config) { cfg.Slave.OutputBytes, cfg.Slave.OutputFiles = 1<<20, 3 })
	browser := startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) { run(t, newTab(t, browser)) })
	}
	const small = "cpus:0.1;mem:32"
	tasks, gates := w.launcher(t, "printer", "web"), sharedDir(t)
	gate := func(name string) string { return untilExists(filepath.Join(gates, name)) + "; " }
	pass := func(name string) { require.NoError(t, os.WriteFile(filepath.Join(gates, name), nil, 0o644)) }
	url := func(id, query string) string {
		return w.url(w.Leader(), "task?framework="+string(tasks.Session().ID())+"&id="+id+query)
	}

	require.NoError(t, tasks.Submit(
		shell("dies", small, "seq 200000 | head -c 1048553; echo; echo FATAL: out of memory; echo bye; "+serves, 0),
		shell("grows", small, "seq 300000 440000; "+gate("more")+"seq 500000 520000; "+serves, 0),
		shell("files", small, `mkdir results; touch results/inside; ln -s results latest; ln -s /etc outside; `+
			`echo odd >"$(printf 'caf\351')"; truncate -s 65M core; echo ready; `+serves, 0),
		shell("watched", small, "echo first; "+gate("second")+"echo second; "+serves, 0)))
	w.awaitRunning(t, 4)

	step("EndSpansARotation", func(t *testing.T, p *tab) {
		p.open(url("dies", ""))
		p.see(".log", "bye")
		p.open(url("dies", ""))
		p.see(".log", "FATAL: out of memory\nbye")

		p.click(".tabs a", "Files")
		p.click(`tr[data-key="stdout"] a`, "")
		p.see("#output .crumbs", "stdout")
		p.see(".log", "bye")
		require.NotContains(t, p.text(".log"), "FATAL", "the list of files has each part")
	})

	step("LiveLogCrossesARotation", func(t *testing.T, p *tab) {
		p.open(url("grows", ""))
		p.see(".log", "440000\n")
		pass("more")
		p.see(".log", "520000\n")
		whole := "440000\n" + sequence(500000, 520000)
		require.True(t, strings.HasSuffix(p.text(".log"), whole), "lines are missing")

		p.open(url("grows", ""))
		p.see(".log", "520000\n")
		for shown := p.text(".log"); !strings.Contains(shown, "440000\n"); shown = p.text(".log") {
			p.click("#earlier", "")
			testenv.Eventually(t, "the earlier part", func() bool { return p.text(".log") != shown })
		}
		require.True(t, strings.HasSuffix(p.text(".log"), whole), "lines are missing")
	})

	openFiles := func(p *tab) {
		p.open(url("files", ""))
		p.see(".log", "ready")
		p.click(".tabs a", "Files")
	}
	step("LinkToADirectory", func(t *testing.T, p *tab) {
		openFiles(p)
		p.see(`tr[data-key="outside"]`, "link")
		p.click("#output td a", "latest/")
		p.see("#output table", "inside")
	})

	step("NameThatIsNotUTF8", func(t *testing.T, p *tab) {
		openFiles(p)
		p.click("#output td a", "caf")
		p.see(".log", "odd")
		require.Equal(t, "odd\n", p.download("caf\ufffd", "Downloaded"))
	})

	step("SizeOfABinaryFile", func(t *testing.T, p *tab) {
		openFiles(p)
		p.click("#output td a", "core")
		p.see(".log", "binary data", "65 MiB")
	})

	// A browser opens six connections to a host over HTTP/1.1, and each of these pages has two streams.
	step("ManyVisiblePages", func(t *testing.T, p *tab) {
		windows := []*tab{p, p.newWindow(), p.newWindow(), p.newWindow()}
		for _, window := range windows {
			window.open(url("watched", ""))
			window.see(".log", "first")
			window.see("#live", "Live")
		}
		pass("second")
		for _, window := range windows {
			window.see(".log", "first\nsecond")
			require.Equal(t, "false", window.eval(`() => document.hidden`))
		}

		require.Equal(t, "first\nsecond\n", p.download("stdout", "Downloaded"))
		p.confirm("Kill", "being killed")
		for _, window := range windows {
			window.see("h1", "Killed")
		}
	})
}
