package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const (
	demoBatchRole      = "production/batch"
	demoBatchResources = "cpus:0.1;mem:128"
)

// DemoFunctions returns the demo's functions if these arguments start the demo or one of them. The
// slaves of a real cluster must not offer them.
func DemoFunctions(args []string) slave.Funcs {
	funcs := task.Funcs(demoReport, demoRegion)
	isDemoFlag := func(arg string) bool { return arg == "--demo" || strings.HasPrefix(arg, "--demo=") }
	if len(args) > 1 && funcs[args[1]] != nil || slices.Contains(args, "dev") && slices.ContainsFunc(args, isDemoFlag) {
		return funcs
	}
	return nil
}

type demoShare struct {
	Region string `json:"region"`
	Days   int64  `json:"days"`
}

var demoRegion = task.Func("region-orders", func(ctx context.Context, in demoShare) (orders int64, err error) {
	for day := int64(1); day <= in.Days; day++ {
		task.Progress(ctx, day, in.Days, "days of "+in.Region)
		task.Logger(ctx).Info("counting orders", "day", day)
		select {
		case <-time.After(3 * time.Second):
			orders += 100 + day*37%50
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	return orders, nil
}).With(task.Options{Resources: resource.Must(demoBatchResources)})

var demoReport = task.Func("sales-report", func(ctx context.Context, regions []demoShare) (map[string]int64, error) {
	var children []*task.Child[int64]
	for _, share := range regions {
		children = append(children, demoRegion.Start(ctx, share.Region, share))
	}
	orders, err := task.WaitAll(children...)
	if err != nil {
		return nil, err
	}
	report := map[string]int64{}
	for i, share := range regions {
		report[share.Region] = orders[i]
	}
	return report, nil
})

// submitDemoBatch gives the built-in launcher a job of each kind.
func submitDemoBatch(ctx context.Context, master string) error {
	const small = `"role": "` + demoBatchRole + `", "resources": "` + demoBatchResources + `"`
	api := "http://" + master + "/service/" + jobclient.BuiltIn + "/v1/"
	// Only a Task can choose its delay between attempts.
	webhook, err := json.Marshal(launcher.Task{Role: demoBatchRole, Retry: &launcher.Retry{Failures: launcher.Forever, First: time.Minute},
		Task: offer.Task{ID: "webhook-1", Name: "webhook", Resources: resource.Must(demoBatchResources),
			Command: &offer.Command{Shell: true, Value: "echo 'connection refused (this job keeps retrying)' >&2; exit 7"}}})
	if err != nil {
		return err
	}
	jobs := fmt.Sprintf(`{"tasks": [%[3]s], "jobs": [
		{"id": "newsletter-1", "name": "newsletter", %[1]s, "start": %[2]q, "command": "echo newsletter sent"},
		{"id": "import-1", "name": "import", %[1]s, "retries": 0, "labels": {"customer": "42"},
		 "command": "echo reading orders.csv; echo 'line 17: unknown currency (this job always fails)' >&2; exit 1"},
		{"id": "thumbnails-1", "name": "thumbnails", %[1]s, "retries": 0, "array": {"first": 1, "last": 120, "parallel": 2},
		 "command": "i=$MEROS_ARRAY_INDEX; echo resizing photo $i; [ $((i %% 25)) != 2 ] || { echo not a JPEG >&2; exit 1; }; sleep 10"},
		{"id": "gallery-1", "name": "gallery", %[1]s, "after": ["thumbnails-1"], "command": "echo gallery published"},
		{"id": "sales-report-1", "function": "sales-report", %[1]s,
		 "input": [{"region": "north", "days": 2}, {"region": "south", "days": 30}, {"region": "west", "days": 90}]}]}`,
		small, time.Now().Add(6*time.Hour).Truncate(time.Hour).Format(time.RFC3339), webhook)
	if err := sendDemo(ctx, http.MethodPost, api+"jobs", jobs); err != nil {
		return err
	}
	return sendDemo(ctx, http.MethodPut, api+"periodic/sales", `{"cron": "*/5 * * * *", "job": {"function": "sales-report", `+small+`,
		"input": [{"region": "north", "days": 7}, {"region": "south", "days": 60}]}}`)
}
