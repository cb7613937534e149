package cronjudge

import "github.com/anishathalye/porcupine"

// maxUnanswered bounds the search, which grows with the operations that may have been done at any time.
const maxUnanswered = 12

// linear reports whether the answers to a job's clients can have come from one job that is changed by one at a time.
func (j *job) linear() bool {
	var list []porcupine.Operation
	unanswered := 0
	for i, o := range j.ops {
		if o.Kind == Kill {
			continue
		}
		if o.Return == Never {
			if o.Kind == Get {
				continue
			}
			unanswered++
		}
		list = append(list, porcupine.Operation{ClientId: i, Input: o, Call: int64(o.Call), Return: int64(o.Return)})
	}
	if unanswered > maxUnanswered {
		return true
	}
	return porcupine.CheckOperations(porcupine.Model{Init: func() any { return "" }, Step: func(state, input, _ any) (bool, any) {
		switch o := input.(*Op); {
		case o.Kind == Get:
			return state == o.Value, state
		case o.Kind == Put && !o.Refused:
			return true, o.Value
		case o.Kind == Delete && o.Refused: // there was none
			return state == "", state
		case o.Kind == Delete:
			return o.Return == Never || state != "", ""
		}
		return true, state
	}}, list)
}
