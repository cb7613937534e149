package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-rod/rod/lib/input"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

var small = task.Options{Resources: resource.Must("cpus:0.1;mem:128")}

// chapter counts the bytes of a text. For the empty text it reports progress, and runs until it is killed.
var chapter = task.Func("count-chapter", func(ctx context.Context, text string) (map[string]any, error) {
	switch text {
	case "":
		task.Progress(ctx, 1200, 4000, "lines read")
		<-ctx.Done()
		return nil, ctx.Err()
	case hostile:
		return nil, errors.New(hostile)
	}
	return map[string]any{"bytes": len(text), "text": text}, nil
}).With(small)

var book = task.Func("count-book", func(ctx context.Context, chapters []string) ([]map[string]any, error) {
	var children []*task.Child[map[string]any]
	for i, text := range chapters {
		children = append(children, chapter.Start(ctx, fmt.Sprint("chapter-", i+1), text))
	}
	return task.WaitAll(children...)
}).With(small)

// submitBatch gives the durable launcher a job of each kind. The job "import" and the second member
// of the array "photos" fail until repair is called.
func (w *world) submitBatch(t *testing.T) (repair func()) {
	dir, err := os.MkdirTemp("", "meros-batch-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755)) // tasks may run as another user
	fixed := filepath.Join(dir, "fixed")
	command := func(id, name, script string) launcher.Task {
		job := shell(id, "cpus:0.1;mem:32", script, 0)
		job.Task.Name = name
		return job
	}
	photos := command("photos", "resize", `case $MEROS_ARRAY_INDEX in 1|3) ;; 2) test -e `+fixed+` ;; *) exec sleep 3600 ;; esac`)
	photos.Array = &launcher.Array{First: 1, Last: 8, Parallel: 1}
	gallery, newsletter := command("gallery", "publish", "true"), command("newsletter", "mail", "true")
	gallery.After, newsletter.Start = []string{"photos"}, time.Now().Add(6*time.Hour)
	webhook := command("webhook", "notify", "exit 7")
	webhook.Retry = &launcher.Retry{Failures: 5, First: time.Hour, Max: time.Hour}
	ctx := t.Context()
	require.NoError(t, w.jobs.Enqueue(ctx, photos, gallery, newsletter, webhook,
		command("import", "load-orders", "test -e "+fixed+" || { echo unknown currency >&2; exit 3; }")))
	require.NoError(t, book.Submit(ctx, w.jobs, "novel", []string{"Call me " + hostile, ""}))
	require.NoError(t, chapter.Submit(ctx, w.jobs, "odd<b>", hostile))
	require.NoError(t, chapter.Periodic(ctx, w.jobs, task.Schedule{Cron: "30 2 29 2 *", Zone: "Europe/Berlin"}, "leap day"))
	return func() { require.NoError(t, os.WriteFile(fixed, nil, 0o644)) }
}

func (w *world) testBatch(t *testing.T, p *tab, address string) {
	repair := w.submitBatch(t)
	row := func(id string) string { return fmt.Sprintf(`tr[data-key=%q]`, id) }
	p.open(address)
	p.see("#live", "Live")
	p.press('7')
	p.see(row("photos"), "8 members: 2 succeeded, 1 failed, 1 running, 4 waiting")
	for id, state := range map[string]string{"gallery": "Blocked", "newsletter": "Starts in 6 h", "webhook": "Tries again",
		"import": "Failed", "novel": "Children: 1 succeeded, 1 running", "odd<b>": hostile} {
		p.see(row(id), state)
	}
	p.see("#periodic", "On day 29 of February at 02:30 Europe/Berlin")
	require.False(t, p.has(row("photos_1")), "an array is one row")
	p.inspect("batch")
	p.press('t')
	p.audit("batch in the dark theme") // it has a badge of every tone
	p.press('t')

	p.click("main a", "novel")
	p.see("#input", `"Call me \"><img src=x`)
	p.see("#children", "1,200 of 4,000 · lines read")
	p.inspect("batch-parent")
	p.click("#children a", "chapter-1")
	p.see("#result", `"bytes": `, "<script>alert(2)</script>")
	require.False(t, p.has("main img, main script"))
	p.click("#parents a", "novel")
	p.click("#children a", "chapter-2")
	p.see("#progress", "1,200 of 4,000")
	p.inspect("batch-progress")
	p.click(".crumbs a", "novel")
	p.see("h1", "Suspended")
	p.click(".head button", "Cancel")
	p.submit("being cancelled")
	p.see("h1", "Cancelled")

	p.click("nav a", "Batch")
	p.click("main a", "gallery")
	p.click("#dependencies a", "photos")
	p.see("#children", "photos_8")
	p.inspect("batch-array")
	p.click("#children .tabs a", "Failed")
	p.miss("#children", "photos_1")

	p.click("nav a", "Batch")
	p.see("h1", "Batch jobs")
	p.press(input.Slash, 'l', 'o', 'a', 'd')
	testenv.Eventually(t, "the search", func() bool { return strings.Contains(p.eval(`() => location.search`), "q=load") })
	p.miss("main", "photos")
	p.click("main a", "import")
	p.see("#error", "status 3")
	p.inspect("batch-failed")
	p.click("#attempts a", "stderr")
	p.see(".log", "unknown currency")

	repair()
	p.click("nav a", "Batch")
	p.click("#names a", "load-orders")
	p.see("#batch-list h2", "1 job named")
	p.confirm("Retry 1 failed", "Retried 1 job.")
	p.see(row("import"), "Succeeded")
	p.click("#names a", "Show all")
	p.click(row("photos")+" button", "Retry")
	p.submit("queued to run")
	p.miss(row("photos"), "failed")
	p.confirm("unfinished", "Cancelled ")
	p.see(row("photos"), "Cancelled")
	p.see(row("webhook"), "Cancelled")
	p.requireNoReload()
}
