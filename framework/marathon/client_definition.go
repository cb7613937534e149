package marathon

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// A jsonObject is an app's definition, or a part of one, as a Client sends it.
type jsonObject = map[string]any

func decodeObject(text []byte) (fields jsonObject, err error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // amounts stay exact
	err = decoder.Decode(&fields)
	return fields, err
}

// encodeApp returns an app's fields, without its version.
func encodeApp(app *spec.App) (jsonObject, error) {
	if app == nil || app.Pod != nil || app.KillSelection == "" {
		return nil, spec.Invalid("/", "must be an app from spec.NewApp, which sets the defaults")
	}
	text, err := json.Marshal(app)
	if err != nil {
		return nil, spec.Invalid("/", "%v", err)
	}
	fields, err := decodeObject(text)
	if err != nil {
		return nil, err
	}
	delete(fields, "version")

	readiness := []string{"protocol", "intervalSeconds", "timeoutSeconds"}
	if !hasUnnamedPort(*app) {
		readiness = append(readiness, "portName")
	}
	completeLiterals(fields, "readinessChecks", readiness...)
	completeLiterals(fields, "healthChecks", "protocol", "intervalSeconds", "timeoutSeconds")
	completeLiterals(fields, "networks", "mode")
	completeLiterals(fields, "portDefinitions", "protocol")
	completeLiterals(fields, "container", "type")
	completeLiterals(fields, "container/portMappings", "protocol")
	completeLiterals(fields, "container/volumes/persistent", "type")
	resolveZeros(fields["upgradeStrategy"], "minimumHealthCapacity", "maximumOverCapacity")
	resolveZeros(fields["check"], "intervalSeconds", "timeoutSeconds", "delaySeconds")
	checks, _ := fields["healthChecks"].([]any)
	for _, check := range checks {
		resolveZeros(check, "gracePeriodSeconds", "maxConsecutiveFailures", "delaySeconds")
	}
	return fields, nil
}

func hasUnnamedPort(app spec.App) bool {
	if len(app.Networks) == 0 || strings.EqualFold(app.Networks[0].Mode, spec.Host) {
		app.Networks = []spec.Network{{Mode: spec.Host}} // as Marathon will read it
	}
	return app.PortNamed("") >= 0
}

// completeLiterals finds the objects at a path in which a required field is zero. It removes their zero
// fields, so that Marathon applies its defaults. In any other object a zero may be meant, and stays.
func completeLiterals(value any, path string, required ...string) {
	if list, ok := value.([]any); ok {
		for _, item := range list {
			completeLiterals(item, path, required...)
		}
		return
	}
	object, _ := value.(jsonObject)
	if path != "" {
		name, rest, _ := strings.Cut(path, "/")
		completeLiterals(object[name], rest, required...)
		return
	}

	isZero := func(name string) bool { return object[name] == "" || object[name] == json.Number("0") }
	if slices.ContainsFunc(required, isZero) {
		// A check's port is a pointer, so its 0 was written on purpose.
		maps.DeleteFunc(object, func(name string, _ any) bool { return isZero(name) && name != "port" })
	}
}

// resolveZeros replaces Zero with 0 in the named fields of an object.
func resolveZeros(value any, names ...string) {
	object, _ := value.(jsonObject)
	for _, name := range names {
		if object[name] == json.Number(strconv.Itoa(Zero)) {
			object[name] = json.Number("0")
		}
	}
}

// withoutDefaults leaves them to Marathon, where they depend on the app's volumes and network.
func withoutDefaults(app *spec.App) (jsonObject, error) {
	fields, err := encodeApp(app)
	if err != nil {
		return nil, err
	}
	defaults, err := encodeApp(spec.NewApp(""))
	maps.DeleteFunc(fields, func(name string, value any) bool { return reflect.DeepEqual(value, defaults[name]) })
	return fields, err
}
