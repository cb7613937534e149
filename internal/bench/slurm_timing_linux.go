package main

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/testutil/slurmcluster"
)

// timeLines times a command that must print so many lines. The shell times it, to leave out its own start.
func timeLines(ctx context.Context, c *slurmcluster.Cluster, command string, want int) (time.Duration, error) {
	out, err := c.Shell(ctx, "", `began=$EPOCHREALTIME; `+command+` >lines; echo $began $EPOCHREALTIME $(wc -l <lines)`)
	if err != nil {
		return 0, err
	}
	var began, ended float64
	var lines int
	if _, err := fmt.Sscan(out, &began, &ended, &lines); err != nil || lines != want {
		return 0, fmt.Errorf("%s: want two times and %d lines, got %q", command, want, out)
	}
	return time.Duration((ended - began) * float64(time.Second)), nil
}
