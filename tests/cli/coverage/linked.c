#define TEN(code) code code code code code code code code code code

int idle(void);

volatile int sum;

/* The linker removes it. Its rows then begin at address 0, and are long enough to reach the other functions. */
void removed(void)
{
    TEN(TEN(TEN(sum += 1;))) // absent
}

static int without_symbol(void)
{
    return idle(); // never
}

int main(int argc, char **argv)
{
    return argc > 5 ? without_symbol() : 0; // runs
}
