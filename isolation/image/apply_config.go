package image

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// applySettings adds the image's settings to the plan. The task's own settings take precedence over
// the image's, and the image's over the slave's defaults. ids is the user namespace, or nil.
func (i *Isolator) applySettings(spec *isolation.Spec, plan *isolation.Plan, s *runSettings, dir string, ids *isolation.IDMap) error {
	root, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	u, err := i.user(root, spec, s, ids != nil)
	if err != nil {
		return err
	}
	if err := arguments(spec.Command, plan, s); err != nil {
		return err
	}
	if spec.StopSignal == 0 {
		if plan.StopSignal, err = parseSignal(s.StopSignal); err != nil {
			return err
		}
	}
	if ids != nil {
		if err := plan.SetContainerUser(u); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, err.Error())
		}
		// The sandbox is closed to the user that an entry script changes to.
		setDefault(spec, plan, "HOME", cmp.Or(u.Home, "/"))
		if !taskSets(spec, "TMPDIR") {
			plan.Environment = slices.DeleteFunc(plan.Environment, func(e string) bool { return strings.HasPrefix(e, "TMPDIR=") })
		}
	} else if u != nil {
		plan.User = u
	}
	if u != nil {
		if err := privilege.Own(spec.Sandbox, plan.User); err != nil {
			return err
		}
		setDefault(spec, plan, "USER", u.Name)
		setDefault(spec, plan, "LOGNAME", u.Name)
	}
	applyEnvironment(spec, plan, s)
	if err := makeVolumes(root, plan, s, ids); err != nil {
		return err
	}
	workDir := cmp.Or(spec.WorkingDir, s.WorkingDir)
	if workDir == "" && worksInSandbox(spec, plan) {
		return nil
	}
	plan.Directory = path.Clean(cmp.Or(workDir, "/"))
	uid, gid := hostOwner(ids, 0, 0)
	if err := makeIn(root, plan.Directory, uid, gid); err != nil {
		return fmt.Errorf("its working directory %.200q cannot be made: %w", workDir, err)
	}
	return nil
}

// worksInSandbox reports whether a task brings its own command and has files in its sandbox, which
// the command may name by relative paths.
func worksInSandbox(spec *isolation.Spec, plan *isolation.Plan) bool {
	c := spec.Command
	if c == nil { // a function
		return true
	}
	hasFiles := len(c.URIs) > 0 || slices.ContainsFunc(plan.Mounts, func(m isolation.Mount) bool { return !path.IsAbs(m.Target) })
	return hasFiles && (c.Shell || c.Value != "")
}

// arguments takes from the image what the command does not say. Arguments without a program are those of the image's entry point.
func arguments(c *offer.Command, plan *isolation.Plan, s *runSettings) error {
	if c == nil || c.Shell || c.Value != "" {
		return nil
	}
	argv := s.Argv(c.Arguments)
	if len(argv) == 0 || argv[0] == "" {
		return offer.Refuse(offer.ReasonInvalidField, "command.value: is empty, and the image has no entrypoint or command (allowed: a program's path or name)")
	}
	plan.Program, plan.Argv = "", argv
	return nil
}

// applyEnvironment adds the image's variables. They replace the defaults of the process isolator, but
// not what the task or another isolator set, such as the variables of a GPU.
func applyEnvironment(spec *isolation.Spec, plan *isolation.Plan, s *runSettings) {
	fixed := map[string]bool{}
	for _, e := range plan.Environment {
		name, _, _ := strings.Cut(e, "=")
		fixed[name] = !slices.Contains([]string{"PATH", "LANG", "HOME", "USER", "LOGNAME", "SHELL", "TMPDIR"}, name)
	}
	for _, e := range s.Env {
		if name, value, ok := strings.Cut(e, "="); ok && name != "" && !fixed[name] {
			setDefault(spec, plan, name, value)
		}
	}
	if keepsImagePort(spec, s) {
		plan.Setenv("PORT", imageValue(s, "PORT"))
	}
}

// setDefault sets a variable unless the task sets it.
func setDefault(spec *isolation.Spec, plan *isolation.Plan, name, value string) {
	if !taskSets(spec, name) {
		plan.Setenv(name, value)
	}
}

func taskSets(spec *isolation.Spec, name string) bool {
	is := func(v offer.Variable) bool { return v.Name == name }
	return slices.ContainsFunc(spec.Environment, is) || spec.Command != nil && slices.ContainsFunc(spec.Command.Environment, is)
}

// parseSignal reads an image's StopSignal. The empty string is 0.
func parseSignal(text string) (int, error) {
	n, ok := offer.ParseSignal(text)
	if !ok && text != "" {
		return 0, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("the image's StopSignal is %.40q (allowed: a signal's name or number, such as SIGQUIT, SIGRTMIN+3 or 3)", text))
	}
	return n, nil
}
