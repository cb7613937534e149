package work

import (
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func newVolumeAck() *cobra.Command {
	const short = "Acknowledge that an app or an object has lost its volumes"
	cmd := restCommand("ack OWNER", short, []string{marathonName, controllerFlag}, func(cmd *cobra.Command, s *restSession, args []string) error {
		owner, err := s.acknowledgeLoss(cmd, args[0])
		if err == nil {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s has no unacknowledged loss of volumes now", owner)
		}
		return err
	})
	cmd.Long = short + ".\nOWNER is an app, or KIND/NAME of an object. If an app has that name too, write object:KIND/NAME."
	return cmd
}

// acknowledgeLoss returns the full name of the app or the object.
func (s *restSession) acknowledgeLoss(cmd *cobra.Command, named string) (owner string, err error) {
	prefix, name := splitKind(named)
	if prefix == kindObject {
		return name, s.acknowledgeForObject(cmd, name)
	}

	var app *foundApp
	api, err := s.find(cmd.Context(), marathonName)
	if err == nil {
		app, err = findApp(cmd, api, named)
	}
	if err == nil {
		_, err = app.marathon.ChangeVolumes(cmd.Context(), app.ID, marathonapi.VolumeRequest{Action: "acknowledge"})
		return app.ID, err
	}

	kinds, _ := s.kinds(cmd.Context()) // without them, the app's error stands
	if kind, _, hasKind := strings.Cut(named, "/"); hasKind && slices.Contains(kinds, kind) {
		return named, s.acknowledgeForObject(cmd, named)
	}
	return "", err
}

func (s *restSession) acknowledgeForObject(cmd *cobra.Command, object string) error {
	kind, name, _ := strings.Cut(object, "/")
	api, kind, name, err := s.findController(cmd.Context(), []string{kind, name})
	if err != nil {
		return err
	}
	if _, err := getObject(cmd.Context(), api, kind, name); err != nil { // the address may be another kind's
		return err
	}
	return api.do(cmd.Context(), http.MethodPost, "/v1/objects/"+name+"/acknowledge", nil, nil)
}
