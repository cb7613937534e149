package marathon

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// extensions lists the keys that Meros adds to Marathon's objects. One kind of object appears in many
// answers and events, so it is recognized by a key that it always has.
var extensions = map[string][]string{
	// an app
	"versionInfo": {"access", "diskIO", "gpuShare", "leaseSeconds", "preempt", "preferences", "principal", "priority",
		"runner", "stopSignal", "tasksAvailable", "versionAvailable"},

	"minimumHealthCapacity": {"minUptimeSeconds", "rollbackAfterSeconds"},                // an upgrade strategy
	"source":                {"mode", "onChange", "owner"},                               // a secret
	"size":                  {"onLoss"},                                                  // a persistent volume
	"scaling":               {"access", "diskIO", "leaseSeconds", "preempt", "priority"}, // a pod
	"constraints":           {"preferences"},                                             // its placement
	"artifacts":             {"stopSignal"},                                              // its container
	"gpus":                  {"gpuShare"},                                                // that container's resources
	"statusSince":           {"outdated", "outdatedSecrets", "versionAvailable"},         // the status of a pod or its instance
	"readinessCheckResults": {"trialSecondsLeft"},                                        // a deployment's current action

	// An item of the queue. Marathon has "role" too, but marathon-python fails on it, and the app repeats it.
	"processedOffersSummary": {"demands", "role", "why"},

	// A task. Marathon has "checkResult" too, in another shape, and marathon-python fails on it.
	"stagedAt": {"available", "checkResult", "outdated", "outdatedSecrets", "taskId"},
}

// withoutExtensions returns v as decoded JSON without our keys, and those that it had.
func withoutExtensions(v any) (plain any, removed []string) {
	text, _ := json.Marshal(v) // every answer can be encoded
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&plain)
	return plain, removeExtensions("", plain)
}

// removeExtensions changes v, which is the value of the key name, and returns the keys that it removed.
func removeExtensions(name string, v any) (removed []string) {
	list, _ := v.([]any)
	for _, item := range list {
		removed = append(removed, removeExtensions(name, item)...)
	}
	object, _ := v.(map[string]any)
	remove := func(keys ...string) {
		for _, key := range keys {
			if _, has := object[key]; has {
				delete(object, key)
				removed = append(removed, key)
			}
		}
	}
	switch name {
	case "env", "environment", "labels", "secrets": // users choose these keys
		for _, value := range object {
			removed = append(removed, removeExtensions("", value)...)
		}
		return removed
	case "endpoints":
		remove("servicePort")
	}
	if object["enforceRole"] == false { // Marathon's own key, on which marathon-python fails too
		remove("enforceRole")
	}
	for key, value := range object {
		remove(extensions[key]...)
		removed = append(removed, removeExtensions(key, value)...)
	}
	return removed
}

func eventWithoutExtensions(data []byte) []byte {
	plain, _ := withoutExtensions(json.RawMessage(data))
	data, _ = json.Marshal(plain) // it was just decoded
	return data
}

// guardHiddenSettings has a request refused if it drops a setting that its caller is not shown. A
// client that writes back what it has read would otherwise remove a lease, for example.
func guardHiddenSettings(r *Request) {
	var fields map[string]any
	_ = json.Unmarshal(r.Body, &fields) // a list is no rollback
	maps.DeleteFunc(fields, func(name string, value any) bool { return name == "id" || value == nil })
	isRollback := len(fields) == 1 && fields["version"] != nil
	if len(r.Body) == 0 || isRollback {
		return
	}
	authorize := r.Authorize
	r.Authorize = func(claim marathontypes.Claim) *spec.Error {
		if err := authorize(claim); err != nil {
			return err
		}
		if claim.Previous == nil {
			return nil
		}
		_, before := withoutExtensions(definition(claim.Previous))
		_, after := withoutExtensions(definition(claim.Definition))
		slices.Sort(before)
		for _, key := range before {
			if !slices.Contains(after, key) {
				return marathoncore.Errorf(422, "The change would remove %s from %s, which --strict-compat hides. "+
					"Send only the fields that change, or add ?extensions=true to see or remove it.", key, claim.ID)
			}
		}
		return nil
	}
}
