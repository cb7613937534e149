package scorecard

import "time"

// A behaviour is how a program acts. It involves no chance, so seeds differ only in the cluster's timing.
type behaviour struct {
	name      string
	instances int
	warmUp    time.Duration // until it listens
	brief     bool          // a process that starts in the first ten minutes serves for 20 s, and exits
	hourly    bool          // it exits after an hour; the first instances do so at 4, 19, 34 and 49 minutes
	sheds     bool          // it fails its checks while it gets more load than it can serve
	needsDB   bool          // it answers 503 without the database
	exitsNoDB bool          // a process that starts without the database exits
	locks     bool          // a process that starts while another runs exits
	hangs     bool          // the oldest instance hangs at 2 and at 12 minutes
}

var behaviours = []behaviour{
	{name: "plain", instances: 4, warmUp: 5 * time.Second},
	{name: "slow", instances: 4, warmUp: 45 * time.Second},
	{name: "brief", instances: 4, warmUp: 20 * time.Second, brief: true},
	{name: "hourly", instances: 4, warmUp: 20 * time.Second, hourly: true},
	{name: "sheds", instances: 4, warmUp: 20 * time.Second, sheds: true},
	{name: "db-503", instances: 4, warmUp: 20 * time.Second, needsDB: true},
	{name: "db-exits", instances: 4, warmUp: 20 * time.Second, needsDB: true, exitsNoDB: true},
	{name: "lock", instances: 1, warmUp: 20 * time.Second, locks: true, hourly: true},
	{name: "hangs", instances: 4, warmUp: 20 * time.Second, hangs: true},
}

// A kind is a way to run the service under test.
type kind struct {
	name    string
	base    bool   // its cells with the base incidents are base cells; leave it false in a new kind
	groups  bool   // one request can carry several apps with dependencies
	subject string // of the problems that name the service

	// start starts the kind's framework with world.startFramework, unless that is Marathon. The function
	// that it returns asks for world.request, by force, and returns when the request is accepted.
	//
	// Each instance has one task that runs command(serviceName, request.version), has a health check,
	// and is published as an endpoint. Any other task runs sidecarCommand.
	start func(w *world) (submit func())
}

var kinds []kind

// addKind is for the init function of a kind's file.
func addKind(k kind) { kinds = append(kinds, k) }

// A cell is one row of the table.
type cell struct {
	incident  incident
	behaviour behaviour
	kind      kind
}

func (c cell) String() string { return c.incident.name + "/" + c.behaviour.name + "/" + c.kind.name }

func (c cell) isBase() bool { return c.kind.base && !c.incident.added }

func allCells() (cells []cell) {
	for _, in := range incidents {
		for _, b := range behaviours {
			if b.needsDB && !in.touchesDB {
				continue // it would repeat another row
			}
			for _, k := range kinds {
				if in.only == nil || in.only(b, k) {
					cells = append(cells, cell{in, b, k})
				}
			}
		}
	}
	return cells
}
