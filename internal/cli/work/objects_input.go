package work

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/base/textfile/bom"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// An inputTarget is a value or an event of one object, with the payload that the user has given.
type inputTarget struct {
	api               *restAPI
	kind, name, input string
	payload           json.RawMessage // nil without the argument
}

// inputCommand returns a command whose arguments are KIND/NAME, the name of an input, and its JSON.
func inputCommand(use, short string, run func(*cobra.Command, inputTarget) error) *cobra.Command {
	cmd := restCommand(use, short, []string{controllerFlag}, func(cmd *cobra.Command, s *restSession, args []string) error {
		t, err := parseInputTarget(args)
		if err != nil {
			return cmdutil.Usagef("%w", err)
		}
		if t.api, err = s.findKind(cmd.Context(), t.kind); err != nil {
			return err
		}
		if _, err := getObject(cmd.Context(), t.api, t.kind, t.name); err != nil { // --controller may name another kind's
			return err
		}
		return run(cmd, t)
	})
	cmd.Args = cmdutil.ArgsOfUse
	cmdutil.AddJSON(cmd)
	return cmd
}

func parseInputTarget(args []string) (t inputTarget, err error) {
	kind, name, found := strings.Cut(args[0], "/")
	if !found {
		return t, fmt.Errorf("object %.80q: is not valid (allowed: KIND/NAME)", args[0])
	}
	if t.kind, err = apply.CheckName("kind", kind); err != nil {
		return t, err
	}
	if t.name, err = apply.CheckName("name", name); err != nil {
		return t, err
	}
	if t.input, err = apply.CheckName("value or event", args[1]); err != nil {
		return t, err
	}
	if len(args) > 2 {
		t.payload, err = parsePayload(args[2])
	}
	return t, err
}

// parsePayload takes plain words for a string, but not JSON with a mistake.
func parsePayload(text string) (json.RawMessage, error) {
	text = strings.TrimSpace(bom.Trim(text))
	switch {
	case json.Valid([]byte(text)):
		return json.RawMessage(text), nil
	case strings.IndexAny(text, `{["`) == 0:
		return nil, fmt.Errorf("payload %.80q: is not valid (allowed: JSON, or plain text for a string)", text)
	}
	return json.Marshal(text)
}

func newSet() *cobra.Command {
	cmd := inputCommand("set KIND/NAME VALUE JSON", "Give an object of a controller a measured value", func(cmd *cobra.Command, t inputTarget) error {
		var stored kindapi.Stored
		path := "/v1/objects/" + t.name + "/values/" + t.input
		if err := t.api.do(cmd.Context(), http.MethodPut, path, kindapi.PutValue{Value: t.payload}, &stored); err != nil {
			return err
		}
		return cmdutil.PrintResult(cmd, stored, "object %s/%s: value %s: %s", t.kind, t.name, t.input, stored.Result)
	})
	cmd.Long = `Store the latest measurement under a name that the object's kind declares. The spec does not change,
and applying it again keeps the value. Plain text that is not JSON counts as a string.`
	cmd.Example = "  meros set fleet/web load 120"
	return cmd
}

func newSend() *cobra.Command {
	var id string
	cmd := inputCommand("send KIND/NAME EVENT [JSON]", "Send an event to an object of a controller", func(cmd *cobra.Command, t inputTarget) error {
		var stored kindapi.Stored
		event := kindapi.PostEvent{ID: cmp.Or(id, rand.Text()), Payload: t.payload}
		if err := t.api.do(cmd.Context(), http.MethodPost, "/v1/objects/"+t.name+"/events/"+t.input, event, &stored); err != nil {
			return err
		}
		outcome := "sent"
		if stored.Result == kindapi.Unchanged {
			outcome = "was sent before"
		}
		return cmdutil.PrintResult(cmd, stored, "object %s/%s: event %s: %s", t.kind, t.name, t.input, outcome)
	})
	cmd.Long = `Send a request that the object's kind declares, such as a restart. The command returns when the event
is stored; one pass then consumes it. Plain text that is not JSON counts as a string.`
	cmd.Example = "  meros send fleet/web promote v2 --id release-2"
	cmd.Flags().StringVar(&id, "id", "", "sending this `ID` again does nothing; by default a random one")
	return cmd
}

// inputRows describes an object's identity, labels, values and waiting events.
func inputRows(o *kindapi.Object) (rows [][]string) {
	local := func(t time.Time) string { return t.Local().Format(time.DateTime) }
	if o.UID != "" {
		rows = append(rows, []string{"Created:", fmt.Sprintf("%s (UID: %s)", local(o.Created), o.UID)})
	}
	for _, key := range slices.Sorted(maps.Keys(o.Labels)) {
		rows = append(rows, []string{"Label:", key + "=" + o.Labels[key]})
	}
	for _, v := range o.Values {
		rows = append(rows, []string{"Value:", fmt.Sprintf("%s %s (set %s)", v.Name, compactJSON(v.Value), local(v.Time))})
	}
	for _, e := range o.Events {
		rows = append(rows, []string{"Event:", fmt.Sprintf("%s %s (waits since %s)", e.Name, compactJSON(e.Payload), local(e.Time))})
	}
	return rows
}
