package mesosv1

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// strictCalls give an absent field a meaning, such as "no windows", "for ever" or "no limit". A
// misspelt key there would silently erase a setting, so it is refused, although Mesos ignores it.
var strictCalls = []OperatorCall_Type{OperatorCall_UPDATE_MAINTENANCE_SCHEDULE, OperatorCall_START_MAINTENANCE,
	OperatorCall_STOP_MAINTENANCE, OperatorCall_UPDATE_QUOTA, OperatorCall_UPDATE_WEIGHTS, OperatorCall_DRAIN_AGENT}

// checkKeys refuses unknown keys in the arguments of a strict call, which was decoded from body.
func checkKeys(c *OperatorCall, body []byte) error {
	if !slices.Contains(strictCalls, c.GetType()) {
		return nil
	}
	var root map[string]any
	if err := json.Unmarshal(body, &root); err != nil {
		return fmt.Errorf("body: %w", err)
	}
	name := strings.ToLower(c.GetType().String())
	field := c.ProtoReflect().Descriptor().Fields().ByTextName(name)
	arguments, found := root[name]
	if !found {
		arguments = root[field.JSONName()]
	}
	return checkValueKeys(name, arguments, field.Message())
}

// checkValueKeys checks one JSON value, or each element of a list, against a message's fields.
func checkValueKeys(path string, value any, d protoreflect.MessageDescriptor) error {
	if list, ok := value.([]any); ok {
		for i, element := range list {
			if err := checkValueKeys(fmt.Sprintf("%s[%d]", path, i), element, d); err != nil {
				return err
			}
		}
	}
	object, _ := value.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(object)) {
		field := d.Fields().ByTextName(key)
		if field == nil {
			field = d.Fields().ByJSONName(key)
		}
		switch {
		case field == nil:
			return fmt.Errorf("%s: unknown key %.60q (allowed: %s)", path, key, fieldNames(d))
		case field.Message() != nil && !field.IsMap():
			if err := checkValueKeys(path+"."+key, object[key], field.Message()); err != nil {
				return err
			}
		}
	}
	return nil
}

func fieldNames(d protoreflect.MessageDescriptor) string {
	names := make([]string, d.Fields().Len())
	for i := range names {
		names[i] = d.Fields().Get(i).TextName()
	}
	return strings.Join(names, ", ")
}
