//go:build integration

package oncall

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

type prometheus struct {
	t       *testing.T
	address string
}

// startPrometheus scrapes one node with the shipped rules. Unlike the defaults, it listens on loopback
// only, and keeps its data in the test's directory.
func startPrometheus(t *testing.T, master, slave string) *prometheus {
	c := harness.New(t)
	rules, err := filepath.Abs("../../../deploy/prometheus/*alerts.yaml")
	require.NoError(t, err)
	config := fmt.Sprintf(`{global: {scrape_interval: 250ms, scrape_timeout: 250ms, evaluation_interval: 250ms}, rule_files: [%q],
  scrape_configs: [{job_name: meros, static_configs: [{targets: [%q, %q]}]}]}`, rules, master, slave)
	require.NoError(t, os.WriteFile(c.Path("config.yaml"), []byte(config), 0o600))
	p := &prometheus{t, harness.Address(t)}
	c.MustStart(t, "prometheus", harness.Local, exec.Command("prometheus", "--config.file="+c.Path("config.yaml"),
		"--storage.tsdb.path="+c.Path("data"), "--web.listen-address="+p.address))
	testenv.Eventually(t, "the start of Prometheus", func() bool { return p.get("rules", nil) == nil })
	return p
}

// get decodes the field "data" of an answer.
func (p *prometheus) get(path string, data any) error {
	resp, err := http.Get("http://" + p.address + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(&struct{ Data any }{data})
}

// await waits until a query has a result that is a number.
func (p *prometheus) await(query string) {
	testenv.Eventually(p.t, "a result of "+query, func() bool {
		var data struct{ Result []any }
		require.NoError(p.t, p.get("query?query="+url.QueryEscape("("+query+") >= 0"), &data))
		return len(data.Result) > 0
	})
}

// panelsOf returns the queries of a dashboard by the title of their panel, as Grafana would send them.
func panelsOf(t *testing.T, file string) map[string][]string {
	text, err := os.ReadFile("../../../deploy/grafana/" + file)
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &dashboard))
	require.NotEmpty(t, dashboard.Panels)

	variables := strings.NewReplacer("$launcher", "jobs", "$function", ".*", "$__rate_interval_ms", "60000", "$__rate_interval", "1m0s")
	panels := map[string][]string{}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			panels[panel.Title] = append(panels[panel.Title], variables.Replace(target.Expr))
		}
	}
	return panels
}

// A name's series begins with its first jobs, here 6. Those of a target that was not scraped before are old.
func TestDashboard_CountsTheFirstJobsOfAName(t *testing.T) {
	testenv.Programs(t, "promtool")
	t.Parallel()
	const unitTest = `
tests:
  - interval: 15s
    input_series:
      - {series: 'meros_launcher_leading{instance="a",launcher="jobs"}', values: 1+0x20}
      - {series: 'meros_launcher_jobs_submitted_total{instance="a",launcher="jobs",function="new"}', values: _x8 6+0x12}
      - {series: 'meros_launcher_leading{instance="b",launcher="jobs"}', values: _x8 1+0x12}
      - {series: 'meros_launcher_jobs_submitted_total{instance="b",launcher="jobs",function="old"}', values: _x8 900+0x12}
    promql_expr_test:
      - {expr: %[1]q, eval_time: 150s, exp_samples: [{labels: '{function="new"}', value: 0.1}, {labels: '{function="old"}', value: 0}]}
      - {expr: %[1]q, eval_time: 240s, exp_samples: [{labels: '{function="new"}', value: 0}, {labels: '{function="old"}', value: 0}]}
`
	file := filepath.Join(t.TempDir(), "test.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, unitTest, panelsOf(t, "launcher.json")["Submitted"][0]), 0o600))
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestPrometheus_AnswersTheDashboardAndTheRules(t *testing.T) {
	testenv.Programs(t, "prometheus")
	t.Parallel()
	s := startService(t)
	p := startPrometheus(t, s.address, s.slaveAddress)

	for _, file := range []string{"launcher.json", "cluster.json"} {
		for _, queries := range panelsOf(t, file) {
			for _, query := range queries {
				p.await(query)
			}
		}
	}
	p.await(`meros_launcher_oldest_job_age_seconds{function="hung", state="running"} > 1`)
	p.await(`meros_launcher_schedule_skipped_total{schedule="hung"} > 0`)
	p.await(`ALERTS{alertname="MerosJobsFailing", function="broken"}`)
	p.await(`ALERTS{alertname="MerosJobsRetrying", function="broken"}`)
	p.await(`ALERTS{alertname="MerosWorkload", code="job-failed"}`)
	p.await(`absent(ALERTS{function="resize"})`)

	// The other rules take minutes to fire, which their unit tests cover. They must name real series.
	var rules struct {
		Groups []struct {
			Rules []struct{ Name, Query, LastError string }
		}
	}
	require.NoError(t, p.get("rules", &rules))
	var names []string
	for _, group := range rules.Groups {
		for _, rule := range group.Rules {
			names = append(names, rule.Name)
			require.Empty(t, rule.LastError, rule.Name)
			for _, selector := range regexp.MustCompile(`meros_launcher_\w+(\{[^}]*\})?`).FindAllString(rule.Query, -1) {
				p.await(selector)
			}
		}
	}
	require.True(t, slices.Contains(names, "MerosJobHung"), names)
	require.Contains(t, s.request("GET", "/service/jobs/metrics"), `meros_launcher_leading{launcher="jobs"} 1`)
	p.await(`meros_launcher_wait_seconds_bucket{le=~"600(.0)?"}`) // without it, a wait of 9 minutes is shown as 30
}
