package browser

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-rod/rod"
	"github.com/go-rod/rod/lib/input"
	"github.com/go-rod/rod/lib/launcher"
	"github.com/go-rod/rod/lib/launcher/flags"
	"github.com/go-rod/rod/lib/proto"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

var screenshots = flag.String("screenshots", "", "directory in which to save a picture of every page")

// startBrowser starts the chromium on PATH. It can resolve no name and reach no host but loopback.
func startBrowser(t *testing.T) *rod.Browser {
	program, err := exec.LookPath("chromium")
	require.NoError(t, err)
	profile, err := os.MkdirTemp("", "meros-browser-")
	require.NoError(t, err)
	l := launcher.New().Bin(program).Leakless(false).HeadlessNew(true).NoSandbox(os.Geteuid() == 0).UserDataDir(profile).
		Set("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost")
	for _, name := range []string{"disable-gpu", "disable-quic", "no-first-run", "no-proxy-server", "disable-background-networking",
		"disable-component-update", "disable-sync", "hide-scrollbars"} {
		l.Set(flags.Flag(name))
	}
	url, err := l.Launch()
	require.NoError(t, err)
	browser := rod.New().ControlURL(url).NoDefaultDevice()
	t.Cleanup(func() {
		l.Kill()
		l.Cleanup()
	})
	require.NoError(t, browser.Connect())
	return browser
}

// A tab is a page with cookies of its own. It fails the test if the browser's console has an error
// that the test has not allowed.
type tab struct {
	t    *testing.T
	page *rod.Page

	mu      sync.Mutex
	errors  []string
	allowed []string
}

func newTab(t *testing.T, browser *rod.Browser) *tab {
	private, err := browser.Incognito()
	require.NoError(t, err)
	page, err := private.Page(proto.TargetCreateTarget{})
	require.NoError(t, err)
	p := &tab{t: t, page: page.Timeout(10 * time.Minute)}
	report := func(text string) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.errors = append(p.errors, text)
	}
	go page.EachEvent(func(e *proto.LogEntryAdded) {
		if e.Entry.Level == proto.LogLogEntryLevelError {
			report(e.Entry.Text + " " + e.Entry.URL)
		}
	}, func(e *proto.RuntimeExceptionThrown) {
		report(fmt.Sprintf("exception: %s %+v", e.ExceptionDetails.Text, e.ExceptionDetails.Exception))
	}, func(e *proto.RuntimeConsoleAPICalled) {
		report("console." + string(e.Type))
	}, func(e *proto.PageJavascriptDialogOpening) {
		report("a script opened a dialog: " + e.Message)
		_ = proto.PageHandleJavaScriptDialog{}.Call(page)
	})()
	p.resize(1360, 900)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the page at %s:\n%s", p.eval(`() => location.href`), p.text("body"))
		}
		p.mu.Lock()
		for _, text := range p.errors {
			if !containsAny(text, p.allowed) {
				t.Errorf("in the browser's console: %s", text)
			}
		}
		p.mu.Unlock()
		_ = private.Close()
	})
	return p
}

func containsAny(text string, parts []string) bool {
	for _, part := range parts {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}

// allow accepts errors in the browser's console that contain one of parts.
func (p *tab) allow(parts ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allowed = append(p.allowed, parts...)
}

func (p *tab) resize(width, height int) {
	require.NoError(p.t, p.page.SetViewport(&proto.EmulationSetDeviceMetricsOverride{Width: width, Height: height, DeviceScaleFactor: 1}))
}

// eval returns a function's result as text, or "" while the page is being replaced.
func (p *tab) eval(function string, args ...any) string {
	result, err := p.page.Eval(function, args...)
	if err != nil || result.Value.Nil() {
		return ""
	}
	return result.Value.String()
}

func (p *tab) text(selector string) string {
	return p.eval(`s => [...document.querySelectorAll(s)].map(e => e.innerText ?? e.textContent).join("\n")`, selector)
}

func (p *tab) has(selector string) bool {
	return p.eval(`s => document.querySelector(s) !== null`, selector) == "true"
}

// open loads a document and marks it, so that requireNoReload can tell that it is still the same.
func (p *tab) open(url string) {
	p.t.Helper()
	require.NoError(p.t, p.page.Navigate(url))
	require.NoError(p.t, p.page.WaitLoad())
	p.eval(`() => { window.marked = true }`)
}

func (p *tab) requireNoReload() {
	p.t.Helper()
	require.Equal(p.t, "true", p.eval(`() => window.marked === true`), "the document was loaded again")
}

// see waits until the elements that selector matches show all of texts.
func (p *tab) see(selector string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		testenv.Eventually(p.t, fmt.Sprintf("%q in %s", text, selector), func() bool { return strings.Contains(p.text(selector), text) })
	}
}

// miss waits until the elements that selector matches do not show text.
func (p *tab) miss(selector, text string) {
	p.t.Helper()
	testenv.Eventually(p.t, fmt.Sprintf("no %q in %s", text, selector), func() bool { return !strings.Contains(p.text(selector), text) })
}

// click waits for a visible element with the text and clicks it. It finds and clicks in one step,
// because a live update may move the element between two.
func (p *tab) click(selector, text string) {
	p.t.Helper()
	testenv.Eventually(p.t, fmt.Sprintf("%s with %q to click", selector, text), func() bool {
		return p.eval(`(s, text) => {
			const e = [...document.querySelectorAll(s)].find(e => e.checkVisibility() && e.textContent.includes(text));
			e?.dispatchEvent(new MouseEvent("click", {bubbles: true, cancelable: true}));
			return e !== undefined;
		}`, selector, text) == "true"
	})
}

// confirm presses an action's button and then that of its dialog, and waits for the result.
func (p *tab) confirm(button, result string) {
	p.t.Helper()
	p.click("main button", button)
	p.submit(result)
}

// submit confirms the open dialog, and waits for its message.
func (p *tab) submit(result string) {
	p.t.Helper()
	p.clickAndHear("dialog[open] button.primary", result)
}

// clickAndHear clicks an element, and waits for a message that contains result. An observer reads
// it, since it fades.
func (p *tab) clickAndHear(selector, result string) {
	p.t.Helper()
	p.eval(`() => {
		const toast = document.getElementById("toast");
		window.toasts = "";
		new MutationObserver(() => window.toasts += toast.textContent).observe(toast, {childList: true});
	}`)
	p.click(selector, "")
	testenv.Eventually(p.t, "the message "+result, func() bool { return strings.Contains(p.eval(`() => window.toasts`), result) })
}

func (p *tab) press(keys ...input.Key) {
	p.t.Helper()
	require.NoError(p.t, p.page.Keyboard.Type(keys...))
}

// inspect checks that the page is accessible and fits a phone, and takes its pictures.
func (p *tab) inspect(name string) {
	p.t.Helper()
	p.picture(name + "-light")
	p.audit(name)
	p.eval(`() => { document.documentElement.dataset.theme = "dark" }`)
	p.picture(name + "-dark")
	p.eval(`() => { document.documentElement.dataset.theme = "light" }`)
	p.resize(390, 800)
	p.picture(name + "-narrow")
	assert.Equal(p.t, "390", p.eval(`() => document.documentElement.scrollWidth`), "page %s is wider than a narrow screen", name)
	assert.Equal(p.t, "0", p.eval(`() => [...document.querySelectorAll(".scroll:has(table)")].filter(e => e.scrollWidth > e.clientWidth).length`),
		"a table of page %s scrolls sideways on a narrow screen", name)
	p.resize(1360, 900)
}

// audit runs axe-core on the page. The debugger's protocol loads it, because the page's policy would not.
func (p *tab) audit(name string) {
	p.t.Helper()
	if p.eval(`() => typeof axe`) != "object" {
		source, err := os.ReadFile("../../../tools/node_modules/axe-core/axe.min.js")
		require.NoError(p.t, err, "run npm ci in tools")
		_, err = proto.RuntimeEvaluate{Expression: string(source)}.Call(p.page)
		require.NoError(p.t, err)
	}
	result, err := p.page.Eval(`async () => {
		const { violations } = await axe.run({ resultTypes: ["violations"], preload: false });
		return violations.flatMap(v => v.nodes.map(n => v.id + ": " + n.html.slice(0, 200) + " " + n.failureSummary)).join("\n");
	}`)
	require.NoError(p.t, err)
	assert.Empty(p.t, result.Value.String(), "axe-core's findings on page %s", name)
}

func (p *tab) picture(name string) {
	if *screenshots == "" {
		return
	}
	png, err := p.page.Screenshot(true, nil)
	require.NoError(p.t, err)
	require.NoError(p.t, os.WriteFile(filepath.Join(*screenshots, name+".png"), png, 0o644))
}
