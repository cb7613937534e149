package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(functions)
	os.Exit(m.Run())
}

func TestEverySystemFinishesItsJobs(t *testing.T) {
	var out strings.Builder
	require.NoError(t, options{jobs: 200, callers: 10, rounds: 1, probes: 3, backlogMB: 1}.run(t.Context(), &out, io.Discard))
	require.Regexp(t, `^jobs/versus( \w+_latency_ms=[\d.]+( \w+_per_s=[1-9]\d* \w+_cpu_us=\d+){5,6} \w+_peak_mb=[1-9]\d*`+
		`( \w+_per_s=[1-9]\d*){2} \w+_backlog_peak_mb=[1-9]\d*){3}\n$`, out.String())
}

func TestEveryEngineFinishesItsWorkflows(t *testing.T) {
	var out strings.Builder
	o := options{workflows: true, load: "20x16", jobs: 1, callers: 1, rounds: 1, probes: 1}
	require.NoError(t, o.run(t.Context(), &out, io.Discard))
	require.Regexp(t, `^jobs/versus( \w+_per_s=[1-9]\d* \w+_cpu_ms=[\d.]+( \w+_cpu_ratio=[\d.]+)?){3}\n$`, out.String())
	require.NotContains(t, out.String(), "_cpu_ms=0.00")
}
