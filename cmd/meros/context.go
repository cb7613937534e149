package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

var (
	// connectionFlags can also come from the environment, as in MEROS_TLS_CA, and from a context.
	connectionFlags = []string{"master", "tls-ca", "tls-cert", "tls-key", "tls-domain", "token-file", "insecure",
		"zk-tls-ca", "zk-tls-cert", "zk-tls-key", "marathon", "chronos"}
	// identityFlags all come from one source, so that a command never has two identities.
	identityFlags = []string{"tls-cert", "tls-key", "token-file"}
	pathFlags     = []string{"tls-ca", "tls-cert", "tls-key", "token-file", "zk-tls-ca", "zk-tls-cert", "zk-tls-key"}

	contextName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,127}$`)
)

// A contextFile holds named sets of connection flags.
type contextFile struct {
	path     string
	Current  string                       `yaml:"current,omitempty"`
	Contexts map[string]map[string]string `yaml:"contexts"`
}

// contextFilePath is empty for a user without a home directory.
func contextFilePath() string {
	if path := os.Getenv("MEROS_CONFIG"); path != "" {
		return path
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "meros", "config.yaml")
}

// loadContexts returns an empty file if there is none.
func loadContexts() (*contextFile, error) {
	path := contextFilePath()
	content, err := readAtMost(path, maxSettingsFile)
	// After su or sudo, $HOME may be a directory that this user cannot enter.
	if _, statErr := os.Stat(path); err != nil && !errors.Is(err, fs.ErrNotExist) && (statErr == nil || os.Getenv("MEROS_CONFIG") != "") {
		return nil, fmt.Errorf("read contexts: %w", err)
	}
	file, err := parseContexts(content)
	if err != nil {
		return nil, usagef("%s: %v", path, err)
	}
	file.path = path
	return file, nil
}

func parseContexts(content []byte) (*contextFile, error) {
	file := &contextFile{Contexts: map[string]map[string]string{}}
	top, err := parseMapping(content)
	if err != nil {
		return nil, err
	}
	return file, eachEntry(top, func(key, value *yaml.Node) error {
		switch flagName(key.Value) {
		case "current":
			file.Current = value.Value
			return nil
		case "contexts":
			return eachEntry(value, file.parseContext)
		}
		return fmt.Errorf("line %d: unknown entry %.100q (allowed: current, contexts)", key.Line, key.Value)
	})
}

func (c *contextFile) parseContext(name, mapping *yaml.Node) error {
	if err := checkContextName(name.Value); err != nil {
		return fmt.Errorf("line %d: %w", name.Line, err)
	}
	settings, err := parseSettings(mapping)
	c.Contexts[name.Value] = map[string]string{}
	for _, s := range settings {
		if !slices.Contains(connectionFlags, s.name) {
			return fmt.Errorf("line %d: unknown setting %.100q (allowed: %s)", s.line, s.name, strings.Join(connectionFlags, ", "))
		}
		c.Contexts[name.Value][s.name] = strings.Join(s.values, ",")
	}
	return err
}

func checkContextName(name string) error {
	if !contextName.MatchString(name) {
		return usagef("context %.150q (allowed: a letter or digit, then up to 127 of those and . _ @ -)", name)
	}
	return nil
}

func (c *contextFile) get(name string) (map[string]string, error) {
	settings, ok := c.Contexts[name]
	if !ok {
		return nil, usagef("context %.150q is not in %s (it has: %s)", name, c.path, cmp.Or(strings.Join(slices.Sorted(maps.Keys(c.Contexts)), ", "), "none"))
	}
	return settings, nil
}

// write replaces the file atomically, keeping a symbolic link to it.
func (c *contextFile) write() error {
	if c.path == "" {
		return errors.New("there is no directory for the contexts: set HOME or MEROS_CONFIG")
	}
	path := c.path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("save contexts: %s is not a regular file", path)
	}
	var content bytes.Buffer
	encoder := yaml.NewEncoder(&content)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(c), encoder.Close(), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return fmt.Errorf("save contexts: %w", err)
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), ".config-*")
	if err != nil {
		return fmt.Errorf("save contexts: %w", err)
	}
	defer os.Remove(tmp.Name())
	_, err = tmp.Write(content.Bytes())
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("save contexts: %w", err)
	}
	return nil
}

// saveContext adds or replaces a context and returns the path of the file. The keys of settings are
// connectionFlags; empty values are left out. The first context always becomes the current one.
func saveContext(name string, settings map[string]string, makeCurrent bool) (path string, err error) {
	if err := checkContextName(name); err != nil {
		return "", err
	}
	file, err := loadContexts()
	if err != nil {
		return "", err
	}
	if makeCurrent || len(file.Contexts) == 0 {
		file.Current = name
	}
	file.Contexts[name] = map[string]string{}
	for flag, value := range settings {
		if value == "" {
			continue
		}
		if slices.Contains(pathFlags, flag) {
			if value, err = filepath.Abs(value); err != nil {
				return "", err
			}
		}
		file.Contexts[name][flag] = value
	}
	return file.path, file.write()
}

// contextFlag is --context. It also leads from a command to its masterFlags.
type contextFlag struct {
	name   string
	target *masterFlags
}

func (c *contextFlag) String() string        { return c.name }
func (c *contextFlag) Set(name string) error { c.name = name; return nil }
func (c *contextFlag) Type() string          { return "string" }

func variableOf(flag string) string {
	return "MEROS_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// applyConnectionSettings fills in the connection flags that the command line does not give: from
// the environment, and then from a context. --context skips the environment.
func applyConnectionSettings(cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("context")
	if flag == nil {
		return nil
	}
	chosen, ok := flag.Value.(*contextFlag)
	if !ok {
		return nil
	}
	f, name := chosen.target, chosen.name
	if name == "" {
		name = os.Getenv("MEROS_CONTEXT")
		if !hasIdentity(cmd, f) {
			f.token = os.Getenv("MEROS_TOKEN")
		}
		if err := fillFlags(cmd, f, variableOf, func(flag string) string { return os.Getenv(variableOf(flag)) }); err != nil {
			return err
		}
	}
	file, err := loadContexts()
	if err != nil || name == "" && file.Current == "" {
		return err
	}
	settings, err := file.get(cmp.Or(name, file.Current))
	if err != nil {
		return err
	}
	// The current context's credentials must not go to another cluster that --master names.
	own := strings.Split(settings["master"], ",")
	if name == "" && cmd.Flags().Changed("master") && slices.ContainsFunc(f.addresses, func(a string) bool { return !slices.Contains(own, a) }) {
		return nil
	}
	source := func(flag string) string { return file.path + ": context " + cmp.Or(name, file.Current) + ": " + flag }
	return fillFlags(cmd, f, source, func(flag string) string {
		if value := settings[flag]; value != "" && slices.Contains(pathFlags, flag) && !filepath.IsAbs(value) {
			return filepath.Join(filepath.Dir(file.path), value)
		}
		return settings[flag]
	})
}

func hasIdentity(cmd *cobra.Command, f *masterFlags) bool {
	return f.token != "" || slices.ContainsFunc(identityFlags, cmd.Flags().Changed)
}

func fillFlags(cmd *cobra.Command, f *masterFlags, source, valueOf func(flag string) string) error {
	identified := hasIdentity(cmd, f)
	for _, name := range connectionFlags {
		flag, value := cmd.Flags().Lookup(name), valueOf(name)
		if flag == nil || flag.Changed || value == "" || identified && slices.Contains(identityFlags, name) {
			continue
		}
		if err := cmd.Flags().Set(name, value); err != nil {
			return usagef("%s: %v", source(name), err)
		}
	}
	return nil
}
