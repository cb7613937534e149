// Package unitcheck finds values whose unit was forgotten, such as a Timeout of 30, which Go reads as
// 30 ns. Without a logger, its warnings go to slog.Default.
package unitcheck

import (
	"fmt"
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

// Weight refuses a bare number that a Go program has passed as a weight.
func Weight(weight resource.Scalar) error {
	least := resource.Units(1) / 50
	if weight <= 0 || weight >= least {
		return nil
	}
	return fmt.Errorf("weight %v: a resource.Scalar counts thousandths, so write resource.Units(%d) for %[2]d (allowed: at least %v)",
		weight, int64(weight), least)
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
