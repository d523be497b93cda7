#include "go_asm.h"
#include "textflag.h"

// func extendedFeatures() uint32
TEXT ·extendedFeatures(SB), NOSPLIT, $0-4
	MOVL $7, AX
	XORL CX, CX
	CPUID
	MOVL CX, ret+0(FP)
	RET

// After the folds one block is left, at SP, with the same remainder as the whole: that goes to AX. CX is 0.
#define REMAINDER \
	XORL   AX, AX;         \
last:                      \
	CRC32Q (SP)(CX*8), AX; \
	INCQ   CX;             \
	CMPQ   CX, $16;        \
	JB     last

#define FOLD(at, sum, by, spare) \
	VPCLMULQDQ $0x00, by, sum, spare; \
	VPCLMULQDQ $0x11, by, sum, sum;   \
	VPXOR      at(SI), spare, spare;  \
	VPXOR      spare, sum, sum

// func fold(state uint32, p *byte, n int, factors *[2]uint64) uint32
TEXT ·fold(SB), NOSPLIT, $128-36
	MOVL           state+0(FP), AX
	MOVQ           p+8(FP), SI
	MOVQ           n+16(FP), CX
	MOVQ           factors+24(FP), DX
	VBROADCASTI128 (DX), Y4
	VMOVD          AX, X0
	VPXOR          (SI), Y0, Y0
	VMOVDQU        32(SI), Y1
	VMOVDQU        64(SI), Y2
	VMOVDQU        96(SI), Y3
	SUBQ           $128, CX

next:
	ADDQ       $128, SI
	PREFETCHT0 4096(SI)
	PREFETCHT0 4160(SI)
	FOLD(0, Y0, Y4, Y5)
	FOLD(32, Y1, Y4, Y5)
	FOLD(64, Y2, Y4, Y5)
	FOLD(96, Y3, Y4, Y5)
	SUBQ       $128, CX
	JNZ        next

	VMOVDQU Y0, (SP)
	VMOVDQU Y1, 32(SP)
	VMOVDQU Y2, 64(SP)
	VMOVDQU Y3, 96(SP)
	VZEROUPPER
	REMAINDER
	MOVL    AX, ret+32(FP)
	RET

// func foldNarrow(state uint32, p *byte, n int, factors *[2]uint64) uint32
TEXT ·foldNarrow(SB), NOSPLIT, $128-36
	MOVL    state+0(FP), AX
	MOVQ    p+8(FP), SI
	MOVQ    n+16(FP), CX
	MOVQ    factors+24(FP), DX
	VMOVDQU (DX), X8
	VMOVD   AX, X0
	VPXOR   (SI), X0, X0
	VMOVDQU 16(SI), X1
	VMOVDQU 32(SI), X2
	VMOVDQU 48(SI), X3
	VMOVDQU 64(SI), X4
	VMOVDQU 80(SI), X5
	VMOVDQU 96(SI), X6
	VMOVDQU 112(SI), X7
	SUBQ    $128, CX

next:
	ADDQ       $128, SI
	PREFETCHT0 4096(SI)
	PREFETCHT0 4160(SI)
	FOLD(0, X0, X8, X9)
	FOLD(16, X1, X8, X9)
	FOLD(32, X2, X8, X9)
	FOLD(48, X3, X8, X9)
	FOLD(64, X4, X8, X9)
	FOLD(80, X5, X8, X9)
	FOLD(96, X6, X8, X9)
	FOLD(112, X7, X8, X9)
	SUBQ       $128, CX
	JNZ        next

	VMOVDQU X0, (SP)
	VMOVDQU X1, 16(SP)
	VMOVDQU X2, 32(SP)
	VMOVDQU X3, 48(SP)
	VMOVDQU X4, 64(SP)
	VMOVDQU X5, 80(SP)
	VMOVDQU X6, 96(SP)
	VMOVDQU X7, 112(SP)
	REMAINDER
	MOVL    AX, ret+32(FP)
	RET

// func stream(dst, src *byte, n int)
TEXT ·stream(SB), NOSPLIT, $0-24
	MOVQ dst+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ n+16(FP), CX

next:
	VMOVDQU  (SI), Y0
	VMOVDQU  32(SI), Y1
	VMOVDQU  64(SI), Y2
	VMOVDQU  96(SI), Y3
	VMOVNTDQ Y0, (DI)
	VMOVNTDQ Y1, 32(DI)
	VMOVNTDQ Y2, 64(DI)
	VMOVNTDQ Y3, 96(DI)
	ADDQ     $128, SI
	ADDQ     $128, DI
	SUBQ     $128, CX
	JNZ      next
	VZEROUPPER
	RET

// func fence()
TEXT ·fence(SB), NOSPLIT, $0-0
	SFENCE
	RET

// func prefetch(p *byte, n int)
TEXT ·prefetch(SB), NOSPLIT, $0-16
	MOVQ p+0(FP), DI
	MOVQ n+8(FP), CX

next:
	BYTE $0x0f; BYTE $0x0d; BYTE $0x0f // PREFETCHW (DI), which the assembler does not know
	ADDQ $64, DI
	SUBQ $64, CX
	JG   next
	RET

TEXT ·words(SB), NOSPLIT, $0-36
	MOVL state+0(FP), AX
	MOVQ b_base+8(FP), SI
	MOVQ b_len+16(FP), CX
	SUBQ $8, CX // which leaves its last three bits as they are
	JL   four

eight:
	CRC32Q (SI), AX
	ADDQ   $8, SI
	SUBQ   $8, CX
	JGE    eight

four:
	TESTB  $4, CX
	JZ     two
	CRC32L (SI), AX
	ADDQ   $4, SI

two:
	TESTB  $2, CX
	JZ     one
	CRC32W (SI), AX
	ADDQ   $2, SI

one:
	TESTB  $1, CX
	JZ     done
	CRC32B (SI), AX

done:
	MOVL AX, ret+32(FP)
	RET

#define FOUR_WORDS(at) \
	CRC32Q (0*const_SumBlock+at)(SI), R8;  \
	CRC32Q (1*const_SumBlock+at)(SI), R9;  \
	CRC32Q (2*const_SumBlock+at)(SI), R10; \
	CRC32Q (3*const_SumBlock+at)(SI), R11

#define PUT_SUM(r, at) \
	NOTL r; \
	MOVL r, at(DI)

// func sumFours(sums *uint32, p *byte, n int)
TEXT ·sumFours(SB), NOSPLIT, $0-24
	MOVQ sums+0(FP), DI
	MOVQ p+8(FP), SI
	MOVQ n+16(FP), CX
	LEAQ (8*const_SumBlock)(SI), DX // the memory sees one stream, which is so far ahead

four:
	MOVL $-1, R8
	MOVL R8, R9
	MOVL R8, R10
	MOVL R8, R11
	LEAQ const_SumBlock(SI), BX

line:
	PREFETCHT0 (DX)
	FOUR_WORDS(0)
	FOUR_WORDS(8)
	ADDQ       $64, DX
	ADDQ       $16, SI
	CMPQ       SI, BX
	JNE        line

	PUT_SUM(R8, 0)
	PUT_SUM(R9, 4)
	PUT_SUM(R10, 8)
	PUT_SUM(R11, 12)
	ADDQ $16, DI
	ADDQ $(3*const_SumBlock), SI
	SUBQ $4, CX
	JNE  four
	RET

// func prefetchRead(p *byte, n int)
TEXT ·prefetchRead(SB), NOSPLIT, $0-16
	MOVQ p+0(FP), SI
	MOVQ n+8(FP), CX

line:
	PREFETCHT0 (SI)
	ADDQ       $64, SI
	SUBQ       $64, CX
	JG         line
	RET
