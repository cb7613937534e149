package admin

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/console/signinlink"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

func newUI() *cobra.Command {
	var open bool
	cmd := cmdutil.ClientCommand("ui [ADDRESS]", "Print a link to the web console", func(cmd *cobra.Command, c *client.Client, args []string) error {
		link, expires, err := consoleLink(cmd.Context(), c, args)
		if err != nil {
			return err
		}
		if cmdutil.WantsJSON(cmd) {
			err = cmdutil.PrintJSON(cmd.OutOrStdout(), struct {
				URL     string    `json:"url"`
				Expires time.Time `json:"expires,omitzero"`
			}{link, expires})
		} else {
			cmdutil.PrintLine(cmd.OutOrStdout(), "%s", link)
			if !expires.IsZero() {
				cmdutil.PrintNotice(cmd.ErrOrStderr(), "This link signs one browser in as you. It expires at %s.", expires.Local().Format(time.TimeOnly))
			}
		}
		if err == nil && open {
			err = openBrowser(link)
		}
		return err
	})
	cmd.Long = `Print a link to the web console.

With a certificate or a token, the link signs a browser in with your rights, so
the browser needs no client certificate. Such a link works once and expires
after about a minute.

A browser is signed in only at the host that the link names. To open a certain
page, or to go through a load balancer, pass the page's ADDRESS. Whoever serves
that address gets your rights, so pass only addresses of your own cluster.`
	cmd.Flags().BoolVar(&open, "open", false, "also open the link in the default browser")
	cmdutil.AddJSON(cmd)
	return cmd
}

// consoleLink returns a link to the page in args, or else to any master's overview.
func consoleLink(ctx context.Context, c *client.Client, args []string) (link string, expires time.Time, err error) {
	var page signinlink.Page
	if len(args) > 0 {
		if page, err = signinlink.ParsePage(args[0]); err != nil {
			return "", expires, cmdutil.Usagef("ui: %v", err)
		}
	}

	link, expires, err = c.ConsoleLink(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return "", expires, errors.New("this master serves no console: its program left the console out")
	}
	if err == nil && len(args) > 0 {
		link, err = page.Link(link)
	}
	return link, expires, err
}

// openBrowser does not wait: some openers last as long as the browser.
func openBrowser(link string) error {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	browser := exec.Command(opener, link)
	if err := browser.Start(); err != nil {
		return fmt.Errorf("open a browser: %w", err)
	}
	return browser.Process.Release()
}
