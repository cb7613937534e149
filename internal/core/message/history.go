package message

// HistoryQuery asks a slave for records of its ended tasks. The shells exchange it and its answer;
// no core sees them. Package internal/storage/history defines the encodings.
type HistoryQuery struct {
	Seq    uint64
	Filter []byte
	Before string // a cursor; empty for the newest records
	Limit  uint32
}

// HistoryAnswer answers the HistoryQuery with the same Seq.
type HistoryAnswer struct {
	Seq     uint64
	Records []byte // newest first
	More    bool   // older records match too
	Error   string // why there is no answer
}

func (*HistoryQuery) Kind() Kind  { return KindHistoryQuery }
func (*HistoryAnswer) Kind() Kind { return KindHistoryAnswer }
