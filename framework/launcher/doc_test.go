package launcher

import (
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Task is an alias, so go doc shows the table in its comment instead of its fields.
func TestDoc_ListsEveryFieldOfTask(t *testing.T) {
	source, err := os.ReadFile("types.go")
	require.NoError(t, err)
	comment := regexp.MustCompile(`(?m)(^//.*\n)+type Task =`).FindString(string(source))
	var listed, fields []string
	for _, row := range regexp.MustCompile(`(?m)^//\t(\w+) `).FindAllStringSubmatch(comment, -1) {
		listed = append(listed, row[1])
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Task]()) {
		if field.IsExported() {
			fields = append(fields, field.Name)
		}
	}
	require.ElementsMatch(t, fields, listed, "update the comment on Task in types.go")
}
