#include "go_asm.h"
#include "textflag.h"

// func cloneAndRun(trap, a1, a2, a3 uintptr, first *call) int
TEXT ·cloneAndRun(SB), NOSPLIT, $0-48
	CALL runtime·entersyscall(SB)
	MOVQ first+32(FP), R12 // the current call
	MOVQ trap+0(FP), AX
	MOVQ a1+8(FP), DI
	MOVQ a2+16(FP), SI
	MOVQ a3+24(FP), DX
	XORL R10, R10
	XORL R8, R8
	SYSCALL
	TESTQ AX, AX
	JEQ   child
	MOVQ  AX, ret+40(FP)
	CALL  runtime·exitsyscall(SB)
	RET

child:
	MOVQ call_number(R12), AX
	MOVQ (call_args+0)(R12), DI
	MOVQ (call_args+8)(R12), SI
	MOVQ (call_args+16)(R12), DX
	MOVQ (call_args+24)(R12), R10
	MOVQ (call_args+32)(R12), R8
	MOVQ (call_args+40)(R12), R9
	SYSCALL
	MOVQ call_result(R12), BX
	MOVL AX, (BX)
	CMPQ AX, call_want(R12)
	JEQ  passed

	// CX = min(errno, 63), or 0 after a success.
	XORL CX, CX
	CMPQ AX, $-4095
	JCS  check
	SUBQ AX, CX
	CMPQ CX, $63
	JLS  check
	MOVL $63, CX

check:
	MOVQ call_accept(R12), BX
	BTQ  CX, BX
	JCS  passed
	MOVQ call_onFailure(R12), R12
	JMP  child

passed:
	MOVQ call_next(R12), R12
	JMP  child
