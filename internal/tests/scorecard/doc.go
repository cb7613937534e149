// Package scorecard finds changes that make a bad day worse, for a service or for work that ends.
// Package baddays asks whether a rule was broken; this one measures the harm that stays within the rules.
//
// # Services
//
// A cell, named INCIDENT/BEHAVIOUR/KIND, is a small simulated cluster with default settings. It runs the
// service under test and a healthy bystander, and is watched for 20 minutes from the incident. A process
// serves if it works and the masters list it as an endpoint. Less is better in every column:
//
//	dark         seconds in which no instance serves
//	missing      instance-seconds below the requested number
//	kills        of sound instances of the requested version, other than by a drain
//	starts       of the service's processes
//	done         seconds from the last request, or else the incident, until the request is fulfilled
//	bystander    instance-seconds that the bystander lost
//	cron         minutes in which a job that is due every minute did not start
//	late         seconds for which a nightly job waited
//	unnamed      seconds of trouble, after its first two minutes, in which no problem named the service;
//	             an update with enough instances is no trouble for two minutes after a request or a step forward
//	unavoidable  the part of missing that the incident alone explains; it is never compared
//
// # Jobs
//
// A cell, named INCIDENT/WORKLOAD, has six slaves and default settings. It is watched for 90 minutes, and
// the incident begins after ten. A unit is a piece of work that should succeed once: a run of a schedule,
// a job, a member of an array or of a gang, a call, or a workflow's step. The numbers come from what the
// machines ran, and not from what the framework believes. Less is better:
//
//	missed   scheduled runs that never started, although they had a leader and room
//	doubled  units that ran to their end twice, or started twice if they forbid that
//	failed   units that were given up without having succeeded
//	stuck    units that have waited needlessly for half an hour, and still wait at the end
//	wrong    units that are reported as failed although their work succeeded
//	late     unit-seconds in which work was owed while the masters were up and a sound cpu was free
//	wasted   seconds of attempts that were thrown away, other than by the incident itself
//	unnamed  seconds of trouble, after its first two minutes, in which no warning named the work or its slave
//	silent   the part of unnamed without any warning, in which meros status --check exits with 0
//	blamed   seconds in which a problem said that tasks fail on a slave that is sound
//	units    how many there are; it is never compared
//
// Trouble is a time in which a unit is late, and the five minutes after a scheduled run was lost, or a
// job was given up beside a bad slave.
//
// # Comparing
//
// testdata/table.tsv and testdata/jobs.tsv have these numbers for three seeds. A cell is worse if, in
// some column, every seed exceeds the stored worst by a quarter plus that column's slack. It is better if
// the reverse holds. So a run plays one seed, and the others only while a cell looks changed.
//
// Without flags, the test plays a sample. In this directory:
//
//	go test -v -run Compare -cells .                     # all cells: which changed, and the sums
//	go test -v -run Compare/jobs -cells .                # one table; the other is Compare/services
//	go test -v -run Compare -cells '^hotfix/' -seeds 3   # some cells, with every seed
//	go test -v -run Compare -cells . -rewrite            # also store the selected cells
//	go test -v -run Story -cells overload/sheds/pod -seed 2   # one cell, second by second
//	go test -v -run Diff -old FILE                       # an earlier table of either kind against the stored one
//
// The sums are means over the seeds. They are also given for the base cells alone, 308 of services and
// 163 of jobs, which stay comparable between releases when cells are added.
//
// # Files
//
// For both tables:
//
//   - cards_test.go: each table's columns, slack and sample.
//   - table_test.go, compare_test.go: a stored table, and the comparison.
//   - scorecard_test.go: the commands above.
//
// For services:
//
//   - cells_test.go: the behaviours, and how cells are formed.
//   - incidents_test.go, faults_test.go, jobs_test.go: the incidents, and their steps.
//   - kind_*_test.go: the kinds of service. A new kind is one such file that calls addKind.
//   - world_test.go, marathon_test.go: playing a cell.
//   - process_test.go: how the programs act.
//   - observe_test.go: scoring each second.
//   - plants_test.go: planted bugs.
//
// For jobs:
//
//   - job_cells_test.go: the list of workloads, and how cells are formed.
//   - job_incidents_test.go: the incidents, and their steps.
//   - job_schedules_test.go, job_batch_test.go, job_functions_test.go, job_late_runs_test.go: the workloads.
//   - job_world_test.go, job_queue_test.go: playing a cell, and the durable launcher in it.
//   - job_units_test.go, job_score_test.go: units, and scoring the day afterwards.
//   - job_plants_test.go: planted bugs.
package scorecard
