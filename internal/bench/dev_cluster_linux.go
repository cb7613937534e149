package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A devCommand runs a command such as "batch cancel" against `meros dev`, and returns how long it took.
type devCommand func(command string, args ...string) (time.Duration, error)

// withDev calls f while `meros dev` runs with room for so many tasks. Without a program it builds one.
func withDev(ctx context.Context, program string, room int, f func(devCommand) error, flags ...string) error {
	return withDevNode(ctx, program, room, func(node devNode) error {
		return f(func(command string, args ...string) (time.Duration, error) {
			began := time.Now()
			_, err := harness.Output(harness.Local, node.command(ctx, command, args...))
			return time.Since(began), err
		})
	}, flags...)
}

// A devNode is a running `meros dev`.
type devNode struct {
	program, address string
	pid              int
}

func (n devNode) command(ctx context.Context, command string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, n.program, slices.Concat(strings.Fields(command), []string{"--master", n.address}, args)...)
}

// withDevNode is withDev for a caller that starts its own commands.
func withDevNode(ctx context.Context, program string, room int, f func(devNode) error, flags ...string) error {
	return harness.With(func(c *harness.Cluster) error {
		if program == "" {
			program = c.Path("meros")
			if err := harness.BuildMeros(ctx, program); err != nil {
				return err
			}
		}
		addresses, err := harness.Addresses(1)
		if err != nil {
			return err
		}
		cmd := exec.Command(program, "dev", "--listen", addresses[0], "--slave-listen", "127.0.0.1:0", "--marathon", "none", "--chronos", "none",
			"--work-dir", c.Path("dev"), "--resources", fmt.Sprintf("cpus:%d;mem:%d", room, 32*room))
		cmd.Args = append(cmd.Args, flags...)
		cmd.Env = append(os.Environ(), "MEROS_DISCOVERY=off") // leave the host's firewall alone
		dev, err := c.Start("dev", harness.Local, cmd)
		if err != nil {
			return err
		}
		defer dev.Wait()
		defer dev.Signal(os.Interrupt)
		if err := awaitListener(ctx, addresses[0]); err != nil {
			return err
		}
		return f(devNode{program, addresses[0], dev.Pid()})
	})
}

func awaitListener(ctx context.Context, address string) error {
	return harness.Poll{Timeout: testenv.Timeout, Pause: 20 * time.Millisecond}.Until(ctx, "the master listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}
