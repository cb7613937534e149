package offer

import (
	"fmt"
	"strings"
)

func enumName[T ~uint8](names []string, v T) string {
	if int(v) < len(names) {
		return names[v]
	}
	return itoa(int(v))
}

func parseEnum[T ~uint8](field string, names []string, text []byte, v *T) error {
	for i, name := range names {
		if strings.EqualFold(name, string(text)) {
			*v = T(i)
			return nil
		}
	}
	return fmt.Errorf("%s %.60q: is not known (allowed: %s)", field, text, strings.Join(names, ", "))
}
