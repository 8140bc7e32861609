int checksum(int size)
{
    if (size > 100) // runs
        return 0; // never
    return size * 31; // runs
}
