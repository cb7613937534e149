#include "go_asm.h"
#include "textflag.h"

// func cloneAndRun(trap, a1, a2, a3 uintptr, first *call) int
TEXT ·cloneAndRun(SB), NOSPLIT, $0-48
	BL   runtime·entersyscall(SB)
	MOVD first+32(FP), R9 // the current call
	MOVD trap+0(FP), R8
	MOVD a1+8(FP), R0
	MOVD a2+16(FP), R1
	MOVD a3+24(FP), R2
	MOVD ZR, R3
	MOVD ZR, R4
	SVC
	CBZ  R0, child
	MOVD R0, ret+40(FP)
	BL   runtime·exitsyscall(SB)
	RET

child:
	MOVD call_number(R9), R8
	MOVD (call_args+0)(R9), R0
	MOVD (call_args+8)(R9), R1
	MOVD (call_args+16)(R9), R2
	MOVD (call_args+24)(R9), R3
	MOVD (call_args+32)(R9), R4
	MOVD (call_args+40)(R9), R5
	SVC
	MOVD call_result(R9), R10
	MOVW R0, (R10)
	MOVD call_want(R9), R10
	CMP  R10, R0
	BEQ  passed

	// R11 = min(errno, 63), or 0 after a success.
	MOVD ZR, R11
	CMN  $4095, R0
	BCC  check
	NEG  R0, R11
	CMP  $63, R11
	BLS  check
	MOVD $63, R11

check:
	MOVD call_accept(R9), R10
	LSR  R11, R10, R10
	TBNZ $0, R10, passed
	MOVD call_onFailure(R9), R9
	B    child

passed:
	MOVD call_next(R9), R9
	B    child
