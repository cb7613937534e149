package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/offer/resource"
)

// An omission is a valid but unintended value that results if a Go program leaves out a field or a unit.
type omission struct{ path, why string }

// field returns the top-level field of the JSON that has the value.
func (o omission) field() string { return strings.Split(o.path, "/")[1] }

func findOmissions(app *App) (found []omission) {
	amount := func(path string, value resource.Scalar, lacksUnit bool) {
		if lacksUnit {
			found = append(found, omission{path,
				fmt.Sprintf("is %v, because a resource.Scalar counts thousandths; write resource.Units(%d) for %[2]d", value, int64(value))})
		}
	}
	amount("/cpus", app.CPUs, app.CPUs > 0 && app.CPUs < resource.Units(1)/100)
	amount("/mem", app.Mem, isBareMiB(app.Mem))
	amount("/disk", app.Disk, isBareMiB(app.Disk))

	zero := func(path, harm string, inJSON int) {
		found = append(found, omission{path,
			fmt.Sprintf("is 0, so %s; set it (the default in JSON is %d), or write marathon.Zero if you mean 0", harm, inJSON)})
	}
	// Marathon demands the zeros of a single instance, and no extra instances beside a volume.
	label, labelled := app.Labels["MARATHON_SINGLE_INSTANCE_APP"]
	single := labelled && !strings.EqualFold(label, "false")
	if app.UpgradeStrategy.MinimumHealthCapacity == 0 && !single {
		zero("/upgradeStrategy/minimumHealthCapacity", "an upgrade may stop all instances", 1)
	}
	if app.UpgradeStrategy.MaximumOverCapacity == 0 && !single && !app.Resident() {
		zero("/upgradeStrategy/maximumOverCapacity", "an upgrade may stop instances before it starts new ones", 1)
	}

	for i, check := range app.HealthChecks {
		getsDefaults := check.Protocol == "" || check.IntervalSeconds == 0 || check.TimeoutSeconds == 0
		if getsDefaults {
			continue
		}
		path := fmt.Sprint("/healthChecks/", i)
		if check.GracePeriodSeconds == 0 {
			zero(path+"/gracePeriodSeconds", "an instance may be killed while it starts", 300)
		}
		if check.MaxConsecutiveFailures == 0 {
			zero(path+"/maxConsecutiveFailures", "a slave's check kills at its first failure, and any other never", 3)
		}
		check.Protocol = strings.ToUpper(check.Protocol)
		if check.DelaySeconds == 0 && check.BySlave() { // no other check has a delay
			zero(path+"/delaySeconds", "the health check begins at once", 15)
		}
	}

	if check := app.Check; check != nil {
		if check.IntervalSeconds == 0 {
			zero("/check/intervalSeconds", "the slave chooses the interval", 60)
		}
		if check.TimeoutSeconds == 0 {
			zero("/check/timeoutSeconds", "the slave chooses the timeout", 20)
		}
		if check.DelaySeconds == 0 {
			zero("/check/delaySeconds", "the check begins at once", 15)
		}
	}

	for i, f := range app.Fetch {
		if !f.Extract && !f.NoExtract && !f.Executable && lenient.FetchesArchive(f.URI, f.DestPath) {
			found = append(found, omission{fmt.Sprintf("/fetch/%d/extract", i),
				"is false, so the archive stays packed; set Extract (the default in JSON), or NoExtract if you mean it"})
		}
	}
	return found
}

// isBareMiB recognizes a number of MiB that was taken for thousandths, such as 0.256 or 16.384.
func isBareMiB(mib resource.Scalar) bool {
	fractional := mib%resource.Units(1) > 0
	wholeGiB := mib%1024 == 0
	return fractional && (mib < resource.Units(8) || wholeGiB)
}

// splitOmissions separates the omissions that a.Deliberate excuses from the others.
func (a *App) splitOmissions() (excused, others []omission) {
	unused := slices.Clone(a.Deliberate)
	for _, o := range findOmissions(a) {
		// Not by path, because an edit may move a health check.
		if i := slices.Index(unused, o.why); i >= 0 {
			unused = slices.Delete(unused, i, i+1)
			excused = append(excused, o)
		} else {
			others = append(others, o)
		}
	}
	return excused, others
}

// markDeliberate excuses what looks like omissions in the top-level fields that were just read from JSON.
func (a *App) markDeliberate(wasRead func(field string) bool) {
	excused, others := a.splitOmissions()
	read := slices.DeleteFunc(others, func(o omission) bool { return !wasRead(o.field()) })

	a.Deliberate = nil
	for _, o := range append(excused, read...) {
		a.Deliberate = append(a.Deliberate, o.why)
	}
}

// ValidateLiterals refuses values that are valid, but result if a Go program leaves out a field or a
// unit. It accepts what was read from JSON. A marathon.Client calls it before it sends an app.
func (a *App) ValidateLiterals() *Error {
	_, slips := a.splitOmissions()
	if len(slips) == 0 {
		return nil
	}

	refusal := &Error{Status: 422, Message: "Object is not valid"}
	for _, o := range slips {
		refusal.Details = append(refusal.Details, Problem{Path: o.path, Errors: []string{o.why}})
	}
	return refusal
}
