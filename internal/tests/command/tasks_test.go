package command

// taskRow is what the first release printed for a task with meros tasks --json.
type taskRow struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	FrameworkID string `json:"framework_id"`
	ExecutorID  string `json:"executor_id,omitempty"`
	SlaveID     string `json:"slave_id"`
	Role        string `json:"role"`
	State       string `json:"state"`
	Healthy     *bool  `json:"healthy,omitempty"`
}
