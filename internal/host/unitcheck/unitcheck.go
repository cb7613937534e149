// Package unitcheck warns of values whose unit was forgotten, such as a Timeout of 30, which Go reads as
// 30 ns. It refuses nothing. Without a logger, its warnings go to slog.Default.
package unitcheck

import (
	"log/slog"
	"reflect"
	"time"

	"github.com/meros-project/meros/internal/host/startwatch"
	"github.com/meros-project/meros/offer/resource"
)

// Duration reports whether it has warned. It allows 1 ns, which means "at once" where 0 is the default.
func Duration(log *slog.Logger, field string, d time.Duration) bool {
	const secondsPerDay = 86_400
	if d <= time.Nanosecond || d > secondsPerDay {
		return false
	}
	startwatch.OrDefault(log).Warn("a duration seems to lack its unit; multiply it by one, such as time.Second", "field", field, "value", d)
	return true
}

// Amount warns of a positive amount below least, and reports whether it has.
func Amount(log *slog.Logger, field string, amount, least resource.Scalar) bool {
	if amount <= 0 || amount >= least {
		return false
	}
	startwatch.OrDefault(log).Warn("an amount seems to lack its unit; a resource.Scalar counts thousandths, so use resource.Units",
		"field", field, "value", amount.String())
	return true
}

// Durations checks the exported fields of a struct and of the structs in it. It follows no pointers.
func Durations(log *slog.Logger, name string, settings any) {
	walk(log, name, reflect.ValueOf(settings))
}

func walk(log *slog.Logger, name string, v reflect.Value) {
	if v.Type() == reflect.TypeFor[time.Duration]() {
		Duration(log, name, time.Duration(v.Int()))
	}
	if v.Kind() != reflect.Struct {
		return
	}
	for i := range v.NumField() {
		if field := v.Type().Field(i); field.IsExported() {
			walk(log, name+"."+field.Name, v.Field(i))
		}
	}
}
